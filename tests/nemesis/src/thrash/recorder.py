"""Clients for the benchmarks of the thrash: FUNCTION ARGUMENT... All hosts share the monotonic clock."""
import collections
import itertools
import json
import os
import signal
import sys
import threading
import time

import cephfs
import rados
import rbd

threading.excepthook = lambda error: (print(error.exc_value, file=sys.stderr), os._exit(1))
cluster = rados.Rados(conffile="", conf={"objecter_inflight_ops": "100000"})
cluster.connect()


def write(pool, name):
    """Counts upwards in an object. Prints the time at which each value was acknowledged."""
    pool = cluster.open_ioctx(pool)
    for value in itertools.count():
        pool.write_full(name, b"%d" % value)
        print("at", time.monotonic(), value)
        time.sleep(0.02)


def read(pool, name):
    """Prints the time at which each read began, and its value."""
    pool = cluster.open_ioctx(pool)
    while True:
        began = time.monotonic()
        print("at", began, int(pool.read(name)))
        time.sleep(0.02)


def sweep(pool, *names):
    """Writes each object and reads it back, again and again. Prints the time at which each pass has ended."""
    pool = cluster.open_ioctx(pool)
    for value in itertools.count():
        for name in names:
            pool.write_full(name, b"%d" % value)
            assert int(pool.read(name)) == value, f"{name} is stale"
        print("at", time.monotonic(), value)
        time.sleep(0.1)


def flood(*pools):
    """Sends 20 writes a second without waiting for them. After SIGUSR1 it sends 1,600 more within 1.6 s, as many VMs would.

    If they block, they exceed what the OSDs admit from clients (osd_client_message_cap). Prints the number still in flight.
    """
    ios, burst, sent, done = [cluster.open_ioctx(pool) for pool in pools], [0], 0, []
    signal.signal(signal.SIGUSR1, lambda *_: burst.__setitem__(0, 32))
    while True:
        for _ in range(50 if burst[0] else 1):
            ios[sent % len(ios)].aio_write_full(f"flood{sent % 499}", b"x" * 512, oncomplete=lambda _: done.append(None))
            sent += 1
        burst[0] = max(0, burst[0] - 1)
        print("at", time.monotonic(), sent - len(done))
        time.sleep(0.05)


def bystander(action, pool, monitor):
    """Repeats an action until SIGTERM. Prints the time at which each has ended, and the milliseconds that it took."""
    settings = {"conffile": "", "conf": {"mon_host_override": monitor}}
    client, stopping = rados.Rados(**settings), threading.Event()
    client.connect()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    io, fs = client.open_ioctx(pool), cephfs.LibCephFS(rados_inst=client)
    if action == "mkdir":
        fs.mount()

    def command():
        for request in {"prefix": "osd stat"}, {"prefix": "config-key set", "key": "bystander", "val": str(began)}:
            code, _, message = client.mon_command(json.dumps(request), b"")
            assert code == 0, message

    def login():
        with rados.Rados(**settings) as other:
            other.open_ioctx(pool).close()

    def write():
        io.write_full(f"bystander{number % 16}", b"data")

    def mkdir():
        fs.mkdir(f"/{began}", 0o755)

    for number in itertools.takewhile(lambda _: not stopping.is_set(), itertools.count()):
        began = time.monotonic()
        {"command": command, "login": login, "write": write, "mkdir": mkdir}[action]()
        print("at", time.monotonic(), round(1000 * (time.monotonic() - began)))
        time.sleep(0.1)
    # The next MDS would wait for this session.
    fs.shutdown()


def hold(pool):
    """Takes the exclusive lock of an image and the write caps of a file, and keeps them."""
    pool = cluster.open_ioctx(pool)
    if "locked" not in rbd.RBD().list(pool):
        rbd.RBD().create(pool, "locked", 1 << 20)
    image = rbd.Image(pool, "locked")
    image.write(b"data", 0)
    image.flush()
    fs = cephfs.LibCephFS(rados_inst=cluster)
    fs.mount()
    file = fs.open("/locked", os.O_CREAT | os.O_WRONLY, 0o644)
    fs.write(file, b"data", 0)
    fs.fsync(file, 0)
    print("at", time.monotonic(), 0)
    threading.Event().wait()


def saturate(seconds, *pools):
    """Writes and reads with 16 threads per pool. Prints operations per second and the p99 in ms, by pool and kind."""
    end, latencies = time.monotonic() + int(seconds), collections.defaultdict(list)

    def run(pool, thread):
        io = cluster.open_ioctx(pool)
        for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
            name, content = f"{thread}.{number % 16}", b"%15d\n" % number * 1024
            began = time.monotonic()
            io.write_full(name, content)
            written = time.monotonic()
            assert io.read(name, len(content)) == content, f"{name} is stale"
            latencies[f"{pool} write"].append(written - began)
            latencies[f"{pool} read"].append(time.monotonic() - written)

    threads = [threading.Thread(target=run, args=(pool, thread)) for pool in pools for thread in range(16)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    p99 = {name: sorted(times)[len(times) * 99 // 100] for name, times in latencies.items()}
    print(json.dumps({name: [len(times) / int(seconds), 1000 * p99[name]] for name, times in sorted(latencies.items())}))


globals()[sys.argv[1]](*sys.argv[2:])
os._exit(0)

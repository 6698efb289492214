"""The clients of the part fencing: `ROLE POOL NAME BLOCKLISTING`. Each uses the file /NAME/file and the RBD image NAME.

owner      leaves `stale` in its caches, and flushes them after SIGUSR1
successor  writes and syncs `fresh` after SIGUSR1
reader     prints what the file and the image hold

Ceph's roots have no python3-rbd, so librbd is called through ctypes.
"""
import ctypes
import os
import signal
import sys
import threading
import time
import traceback

import cephfs

ROLE, POOL, NAME, BLOCKLISTING = sys.argv[1:]
PATH = f"/{NAME}/file"
FIRST, STALE, FRESH = b"first", b"stale", b"fresh"
LAYERING, EXCLUSIVE_LOCK = 1, 4
RETRY_INTERVAL = 0.5
OPTIONS = {
    # Only a flush, or the loss of caps or of the lock, writes the caches back.
    "client_oc_max_dirty_age": "3600",
    "rbd_cache_max_dirty_age": "3600",
    "rbd_cache_policy": "writeback",
    "rbd_cache_writethrough_until_flush": "false",
    "rbd_blocklist_on_break_lock": BLOCKLISTING,
    # The log shows when librbd breaks a lock.
    "debug_rbd": "10",
    "log_file": "",
    "log_to_stderr": "true",
}
librados, librbd = ctypes.CDLL("librados.so.2"), ctypes.CDLL("librbd.so.1")
u64 = ctypes.c_uint64


def say(text):
    # The first newline ends a line of the log that another thread is writing.
    os.write(1, f"\n> {text}\n".encode())


def check(code):
    if code < 0:
        raise OSError(-code, os.strerror(-code))


class File:
    def __init__(self):
        self.fs = cephfs.LibCephFS(conffile="", conf=OPTIONS)
        self.fs.mount()
        self.file = None

    def create(self):
        self.fs.mkdir(f"/{NAME}", 0o755)
        self.file = self.fs.open(PATH, os.O_CREAT | os.O_WRONLY, 0o644)
        self.write(FIRST)
        self.fs.fsync(self.file, 0)

    def write(self, data):
        if self.file is None:
            self.file = self.fs.open(PATH, os.O_WRONLY, 0)
        self.fs.write(self.file, data, 0)

    def flush(self):
        self.fs.fsync(self.file, 1)

    def read(self):
        return self.fs.read(self.fs.open(PATH, os.O_RDONLY, 0), 0, len(FRESH))

    def close(self):
        self.fs.shutdown()


class Image:
    def __init__(self):
        cluster, self.pool, self.image = ctypes.c_void_p(), ctypes.c_void_p(), ctypes.c_void_p()
        check(librados.rados_create(ctypes.byref(cluster), None))
        check(librados.rados_conf_read_file(cluster, None))
        for name, value in OPTIONS.items():
            check(librados.rados_conf_set(cluster, name.encode(), value.encode()))
        check(librados.rados_connect(cluster))
        check(librados.rados_ioctx_create(cluster, POOL.encode(), ctypes.byref(self.pool)))

    def create(self):
        features, order = u64(LAYERING | EXCLUSIVE_LOCK), ctypes.c_int()
        check(librbd.rbd_create2(self.pool, NAME.encode(), u64(4 << 20), features, ctypes.byref(order)))
        self.open()
        self.write(FIRST)
        self.flush()

    def open(self):
        check(librbd.rbd_open(self.pool, NAME.encode(), ctypes.byref(self.image), None))

    def write(self, data):
        check(librbd.rbd_write(self.image, u64(0), u64(len(data)), data))

    def flush(self):
        check(librbd.rbd_flush(self.image))

    def read(self):
        check(librbd.rbd_open_read_only(self.pool, NAME.encode(), ctypes.byref(self.image), None))
        data = ctypes.create_string_buffer(len(FRESH))
        check(librbd.rbd_read(self.image, u64(0), u64(len(data)), data))
        return data.raw

    def close(self):
        check(librbd.rbd_close(self.image))


def after_signal(work):
    """Runs `work` on the file and on the image at the same time."""
    say("ready")
    signal.sigwait({signal.SIGUSR1})
    threads = [threading.Thread(target=work, args=item) for item in clients.items()]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def owner():
    def flush(kind, client):
        try:
            client.flush()
        except (OSError, cephfs.Error) as error:
            say(f"{kind} refused: {error}")

    for client in clients.values():
        client.create()
        client.write(STALE)
    say(f"session {clients['CephFS'].fs.get_instance_id()}")
    after_signal(flush)


def successor():
    def write(kind, client):
        # librbd returns an error of the monitors to the application, which is safe.
        while True:
            try:
                client.write(FRESH)
                client.flush()
                break
            except OSError as error:
                say(f"{kind} refused: {error}")
                time.sleep(RETRY_INTERVAL)
        say(f"{kind} written")
        client.close()

    clients["RBD"].open()
    after_signal(write)


def reader():
    for kind, client in clients.items():
        say(f"{kind} holds {client.read().decode()}")
        client.close()


def fail(error):
    traceback.print_exception(error.exc_type, error.exc_value, error.exc_traceback)
    os._exit(1)


threading.excepthook = fail
# The libraries' threads inherit this.
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
clients = {"CephFS": File(), "RBD": Image()}
{"owner": owner, "successor": successor, "reader": reader}[ROLE]()
os._exit(0)

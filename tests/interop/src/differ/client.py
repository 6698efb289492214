"""The differential tester's client: runs each step on standard input through librados or libcephfs, and prints its reply.

Bytes travel as Latin-1 text. The steps are those of step.rs.
"""
import contextlib
import errno
import json
import os
import socket
import sys
import time

import cephfs
import rados

CONF = sys.argv[1]
TIMEOUT = 120  # seconds
POLL_INTERVAL = 0.2
clients = {}
mounts = []


def new_client(user, **conf):
    """Returns a client that is not connected yet. A `with` statement connects it, and shuts it down."""
    # If a keepalive is acknowledged within microseconds, librados takes the negative delay for a timeout and
    # reconnects. It then resends the operation in flight, which may run twice.
    conf["mon_client_ping_timeout"] = "0"
    if user != "admin":
        key = command("admin", {"prefix": "auth get-key", "entity": f"client.{user}"})["output"]
        conf |= {"key": key.strip(), "keyring": ""}
    return rados.Rados(conffile=CONF, name=f"client.{user}", conf=conf)


def connect(user):
    if user not in clients:
        clients[user] = new_client(user)
        clients[user].connect(timeout=TIMEOUT)
    return clients[user]


def command(user, words, data=""):
    code, output, message = connect(user).mon_command(json.dumps(words), data.encode("latin-1"))
    return {"code": code, "message": message, "output": output.decode("latin-1")}


def error_code(error):
    return -abs(getattr(error, "errno", None) or 1)


def result_code(function, *args):
    """Calls librados, and returns 0 or a negative errno."""
    try:
        function(*args)
        return 0
    except rados.Error as error:
        return error_code(error)


@contextlib.contextmanager
def temporary_user(user, mon, osd):
    """Creates a user with these caps for the duration of a `with` statement."""
    command("admin", {"prefix": "auth add", "entity": f"client.{user}", "caps": ["mon", mon, "osd", osd]})
    try:
        yield
    finally:
        command("admin", {"prefix": "auth rm", "entity": f"client.{user}"})


def in_pool(function):
    def call(cluster, pool, *args):
        with cluster.open_ioctx(pool) as ioctx:
            return function(ioctx, *args)

    return call


def mount():
    if not mounts:
        mounts.append(cephfs.LibCephFS(conffile=CONF, auth_id="admin"))
        mounts[0].mount()
    return mounts[0]


def unmount(_):
    while mounts:
        mounts.pop().shutdown()


def write_file(_, path, text):
    file = mount().open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o644)
    mount().write(file, text.encode(), 0)
    mount().fsync(file, 0)
    mount().close(file)


def read(ioctx, name, snap=None):
    if snap:
        ioctx.set_read(ioctx.lookup_snap(snap).snap_id)
    return ioctx.read(name).decode()


def query(prefix, **arguments):
    return json.loads(command("admin", {"prefix": prefix, "format": "json", **arguments})["output"])


def becomes_true(condition, interval=POLL_INTERVAL):
    deadline = time.monotonic() + TIMEOUT / 2
    while time.monotonic() < deadline:
        if condition():
            return True
        time.sleep(interval)
    return False


def fill_osd(cluster, osd, state):
    """Has an OSD report itself as nearfull, backfillfull or full. Returns whether the map then says so."""
    cluster.osd_command(osd, json.dumps({"prefix": "injectfull", "type": state}), b"")
    return becomes_true(lambda: state in query("osd info", id=osd)["state"])


def tell(cluster, prefix):
    """Returns the result code of `ceph tell mon.a`."""
    return cluster.mon_command(json.dumps({"prefix": prefix}), b"", target="a")[0]


def query_osd(cluster, osd, prefix, **arguments):
    return json.loads(cluster.osd_command(osd, json.dumps({"prefix": prefix, "format": "json", **arguments}), b"")[1])


def has_option(cluster, osd, name, value):
    """Returns whether an OSD comes to run with this value of an option."""
    return becomes_true(lambda: query_osd(cluster, osd, "config get", var=name)[name] == value)


def commit_osd_maps():
    """Commits two OSD map epochs that together change nothing."""
    for prefix in ["osd set", "osd unset"]:
        command("admin", {"prefix": prefix, "key": "notieragent"})


def gets_full_maps(cluster, osd):
    """Returns whether an OSD that rejects every incremental map reaches a new epoch, which takes MMonGetOSDMap."""
    option = "osd_inject_bad_map_crc_probability"
    if not becomes_true(lambda: float(query_osd(cluster, osd, "config get", var=option)[option]) == 1):
        return False
    commit_osd_maps()
    epoch = query("osd stat")["epoch"]
    return becomes_true(lambda: int(query_osd(cluster, osd, "status")["newest_map"]) >= epoch)


def first_config(_):
    """Returns the values of an option that new clients get, each at a random monitor and right after `config set`.

    The option cannot change at run time, so a client keeps the value of its subscription's first update.
    """
    option, values = {"who": "client.reader", "name": "rgw_dns_name"}, []
    for value in ["one", "two", "three"]:
        client = new_client("reader", mon_client_hunt_parallel="1")
        command("admin", {"prefix": "config set", "value": value, **option})
        with client:
            values.append(client.conf_get(option["name"]))
    command("admin", {"prefix": "config rm", **option})
    return values


def has_objects(_, pool):
    """Returns whether the monitor learns from the manager that a pool is not empty."""
    return becomes_true(lambda: any(one["name"] == pool and one["stats"]["objects"] for one in query("df")["pools"]))


def trims_maps(_):
    """Returns whether the monitor trims the current OSD map epoch once there are newer ones."""
    epoch = query("osd stat")["epoch"]

    def is_trimmed():
        commit_osd_maps()
        return query("report")["osdmap_first_committed"] > epoch

    return becomes_true(is_trimmed, interval=2)


def mon_status(path):
    """Asks a monitor's admin socket. Returns an empty status while nothing listens there."""
    try:
        with socket.socket(socket.AF_UNIX) as admin:
            admin.connect(path)
            admin.sendall(b'{"prefix": "mon_status", "format": "json"}\0')
            stream = admin.makefile("rb")
            return json.loads(stream.read(int.from_bytes(stream.read(4), "big")))
    except (OSError, ValueError):
        return {}


def has_quorum(*sockets):
    """Returns whether all monitors come to be in one quorum, with the newest monmap."""

    def is_formed():
        statuses = [mon_status(path) for path in sockets]
        if any(len(status.get("quorum", [])) != len(sockets) for status in statuses):
            return False
        epochs = {(status["election_epoch"], status["monmap"]["epoch"]) for status in statuses}
        return len(epochs) == 1 and query("mon dump")["epoch"] == statuses[0]["monmap"]["epoch"]

    return becomes_true(is_formed, interval=0.05)


def has_state(_, osd, name, value):
    """Returns whether a field of an OSD in the map comes to have this value."""
    return becomes_true(lambda: query("osd info", id=osd)[name] == value)


def has_flag(_, pool, flag, is_set):
    """Returns whether a pool comes to have, or to lose, a flag."""

    def flags():
        return next(one for one in query("osd dump")["pools"] if one["pool_name"] == pool)["flags_names"].split(",")

    return becomes_true(lambda: (flag in flags()) == is_set)


def has_mds_state(_, name, state):
    """Returns whether an MDS comes to have this state in the FSMap. None means that it is not listed."""

    def current():
        fs_map = query("fs dump")
        daemons = fs_map["standbys"] + [mds for fs in fs_map["filesystems"] for mds in fs["mdsmap"]["info"].values()]
        return next((mds["state"] for mds in daemons if mds["name"] == name), None)

    return becomes_true(lambda: current() == state)


def has_managers(_, active, standbys):
    """Returns whether this manager comes to be active and available, with this number of standbys."""
    wanted = {"active_name": active, "available": True, "num_standby": standbys}
    return becomes_true(lambda: wanted.items() <= query("mgr stat").items())


def has_check(_, code, is_raised):
    """Returns whether a health check comes to be raised, or cleared."""
    return becomes_true(lambda: (code in query("health")["checks"]) == is_raised)


def post_crash(_, name):
    """Reports a crash of osd.0 as ceph-crash does, and returns the result code."""
    now = time.strftime("%Y-%m-%dT%H:%M:%S.000000Z", time.gmtime())
    report = {"crash_id": name, "timestamp": now, "entity_name": "osd.0", "backtrace": []}
    return command("admin", {"prefix": "crash post"}, json.dumps(report))["code"]


def subvolume_caps(_, name):
    """Returns the caps that a client of a subvolume gets, without the random path, and removes the client."""
    subvolume = {"vol_name": "f0", "sub_name": name}
    path = command("admin", {"prefix": "fs subvolume getpath", **subvolume})["output"].strip()
    command("admin", {"prefix": "fs subvolume authorize", "auth_id": name, **subvolume})
    entities = query("auth ls")["auth_dump"]
    command("admin", {"prefix": "fs subvolume deauthorize", "auth_id": name, **subvolume})
    return [json.dumps(one["caps"]).replace(path, "PATH") for one in entities if one["entity"] == f"client.{name}"]


def manager_command(_, words):
    """Returns whether the monitor comes to relay a command to the manager, with success."""
    return becomes_true(lambda: command("admin", words)["code"] == 0)


def purges_snaps(_):
    """Returns whether the OSDs come to trim all removed snapshots, which then leave the OSD map."""
    return becomes_true(lambda: not query("osd dump")["removed_snaps_queue"])


def remove_cephfs_snap(_, name):
    """Returns whether the removal comes to reach the data pool. The MDS tells the monitor only at its next tick."""

    def snap_seq():
        return next(one for one in query("osd dump")["pools"] if one["pool_name"] == "data")["snap_seq"]

    before = snap_seq()
    mount().rmdir(f"/.snap/{name}")
    return becomes_true(lambda: snap_seq() > before)


def fences_client(cluster):
    """Returns whether a client's writes fail while it is blocklisted, and only then."""
    with new_client("admin") as client, client.open_ioctx("p0") as ioctx:

        def write():
            client.wait_for_latest_osdmap()
            return result_code(ioctx.write_full, "object", b"data")

        could_write = write() == 0
        cluster.blocklist_add(client.get_addrs())
        is_fenced = becomes_true(lambda: write() == -errno.ESHUTDOWN)
        command("admin", {"prefix": "osd blocklist", "blocklistop": "rm", "addr": client.get_addrs()})
        return could_write and is_fenced and becomes_true(lambda: write() == 0)


def keeps_rbd_snapshot(_, pool):
    """Returns whether a self-managed snapshot of a user with `profile rbd` keeps an object's content, and removes it."""
    with temporary_user(pool, "profile rbd", f"profile rbd pool={pool}"):
        with new_client(pool) as client, client.open_ioctx(pool) as ioctx:
            ioctx.write_full("object", b"before")
            snap = ioctx.create_self_managed_snap()
            ioctx.set_self_managed_snap_write([snap])
            ioctx.write_full("object", b"after")
            ioctx.set_read(snap)
            content = ioctx.read("object")
            ioctx.remove_self_managed_snap(snap)
            return content == b"before"


def revoke_caps(_, user):
    """Reduces a user's caps and then removes the user. Returns the result codes of a connected client and of new ones."""

    def attempts(client):
        logged = client.mon_command(json.dumps({"prefix": "log", "logtext": [user]}), b"")[0]
        with client.open_ioctx("p0") as ioctx:
            return [logged, result_code(ioctx.write_full, "object", b"data"), result_code(ioctx.read, "object")]

    entity = f"client.{user}"
    with temporary_user(user, "allow rw", "allow rw"), new_client(user) as connected:
        codes = {"at first": attempts(connected)}
        command("admin", {"prefix": "auth caps", "entity": entity, "caps": ["mon", "allow r", "osd", "allow r"]})
        codes["connected, after auth caps"] = attempts(connected)
        with new_client(user) as client:
            codes["new, after auth caps"] = attempts(client)
        client = new_client(user)
        command("admin", {"prefix": "auth rm", "entity": entity})
        codes["connected, after auth rm"] = attempts(connected)
        codes["new, after auth rm"] = result_code(client.connect)
        client.shutdown()
        return codes


def lists_service(_, name):
    """Returns whether `status` comes to list a service daemon with its metadata, and to drop it after its shutdown."""

    def listed():
        return query("status")["servicemap"]["services"].get("gateway", {}).get("daemons", {}).get(name, {})

    with new_client("admin") as client:
        client.service_daemon_register("gateway", name, {"zone": name})
        is_listed = becomes_true(lambda: listed().get("metadata", {}).get("zone") == name)
    return is_listed and becomes_true(lambda: not listed())


def follows_log(_, text):
    """Returns whether a subscriber of the cluster log gets another client's lines, each once and in order."""
    received, lines = [], [f"{text} {number}" for number in range(3)]

    def log(line):
        command("admin", {"prefix": "log", "logtext": [line]})

    def is_subscribed():
        log(text)
        return text.encode() in received

    with new_client("reader") as client:
        client.monitor_log("info", lambda *fields: received.append(fields[-1]), None)
        if not becomes_true(is_subscribed):
            return False
        for line in lines:
            log(line)
        becomes_true(lambda: lines[-1].encode() in received)
    wanted = [line.encode() for line in lines]
    return [line for line in received if line in wanted] == wanted


def reports_usage(cluster, pool):
    """Returns whether pool statistics come to count a pool's one object, and statfs to agree with `df`."""
    with cluster.open_ioctx(pool) as ioctx:
        return becomes_true(
            lambda: ioctx.get_stats()["num_objects"] == 1
            and 0 < cluster.get_cluster_stats()["kb"] == query("df")["stats"]["total_bytes"] // 1024
        )


def unrecovered_pg(cluster):
    """Describes a PG that has not reported all its data on the OSDs that the current map gives it, or returns None.

    The summary in `status` lags by seconds. It can show clean PGs while a replaced or killed OSD is still empty, and the
    next episode would then remove the only other copy.
    """
    osd_map = query("osd dump")
    up_from = {osd["osd"]: osd["up_from"] for osd in osd_map["osds"]}
    sizes = {str(pool["pool"]): pool["size"] for pool in osd_map["pools"]}
    code, output, message = cluster.mgr_command(json.dumps({"prefix": "pg ls", "format": "json"}), b"")
    pgs = json.loads(output).get("pg_stats", []) if code == 0 else []
    if len(pgs) != sum(pool["pg_num"] for pool in osd_map["pools"]):
        return f"the manager lists {len(pgs)} PGs {message}"
    for pg in pgs:
        reply = command("admin", {"prefix": "pg map", "pgid": pg["pgid"], "format": "json"})
        if reply["code"] != 0:
            return reply["message"]
        up = [osd for osd in json.loads(reply["output"])["up"] if osd in up_from]
        is_current = all(osd in pg["acting"] and int(pg["reported_epoch"]) >= up_from[osd] for osd in up)
        is_undersized = len(up) < sizes[pg["pgid"].split(".")[0]]
        if not (is_current and (is_undersized or "clean" in pg["state"])):
            return f"{pg['pgid']} maps to {up}, and was {pg['state']} on {pg['acting']} in epoch {pg['reported_epoch']}"
    return None


CALLS = {
    "unrecovered_pg": unrecovered_pg,
    "fences_client": fences_client,
    "keeps_rbd_snapshot": keeps_rbd_snapshot,
    "revoke_caps": revoke_caps,
    "lists_service": lists_service,
    "follows_log": follows_log,
    "reports_usage": reports_usage,
    "remove_cephfs_snap": remove_cephfs_snap,
    "has_state": has_state,
    "has_flag": has_flag,
    "has_mds_state": has_mds_state,
    "has_managers": has_managers,
    "has_check": has_check,
    "post_crash": post_crash,
    "subvolume_caps": subvolume_caps,
    "unmount": unmount,
    "manager_command": manager_command,
    "purges_snaps": purges_snaps,
    "tell": tell,
    "has_option": has_option,
    "first_config": first_config,
    "gets_full_maps": gets_full_maps,
    "has_objects": has_objects,
    "trims_maps": trims_maps,
    "create_pool": lambda cluster, pool: cluster.create_pool(pool),
    "delete_pool": lambda cluster, pool: cluster.delete_pool(pool),
    "create_snap": in_pool(lambda ioctx, name: ioctx.create_snap(name)),
    "remove_snap": in_pool(lambda ioctx, name: ioctx.remove_snap(name)),
    "create_self_managed_snap": in_pool(lambda ioctx: ioctx.create_self_managed_snap()),
    "remove_self_managed_snap": in_pool(lambda ioctx, snap: ioctx.remove_self_managed_snap(snap)),
    "write": in_pool(lambda ioctx, name, text: ioctx.write_full(name, text.encode())),
    "read": in_pool(read),
    "fill_osd": fill_osd,
    "mkdir": lambda _, path: mount().mkdir(path, 0o755),
    "write_file": write_file,
}


def call(user, name, args):
    if name == "has_quorum":  # the only call that works without a quorum
        return {"code": 0, "message": "", "output": json.dumps(has_quorum(*args))}
    cluster = connect(user)
    try:
        cluster.wait_for_latest_osdmap()
        return {"code": 0, "message": "", "output": json.dumps(CALLS[name](cluster, *args))}
    except (rados.Error, cephfs.Error) as error:
        return {"code": error_code(error), "message": str(error), "output": ""}


for line in sys.stdin:
    step = json.loads(line)
    user = step.get("user", "admin")
    if "command" in step:
        reply = command(user, step["command"], step.get("input", ""))
    else:
        reply = call(user, step["call"], step["args"])
    print(json.dumps(reply), flush=True)

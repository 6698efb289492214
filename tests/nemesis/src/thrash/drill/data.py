"""The data of the disaster drill: `data.py write|check|check_recovery GENERATION [cephfs]`, in the cluster's directory.

ledger.json records every acknowledged write, and every id that the monitors have issued.
"""
import json
import os
import sys

import cephfs
import rados

FUNCTION, GENERATION, HAS_FILES = sys.argv[1], sys.argv[2], len(sys.argv) > 3
# An OSD drops a write if its PG's log has the same client id and request number. So many clients write to few PGs.
CLIENTS, OBJECTS, PGS = 6, 4, 2
SHARED_POOL = "pool1"
TIMEOUTS = {"rados_osd_op_timeout": "150", "rados_mon_op_timeout": "150", "client_mount_timeout": "150"}

os.chdir(os.path.dirname(sys.argv[0]))
ledger = {"objects": {}, "snapshots": [], "files": [], "ids": []}
if os.path.exists("ledger.json"):
    ledger = json.load(open("ledger.json"))


def connect():
    return rados.Rados(conffile="ceph.conf", conf=TIMEOUTS)


def content(name):
    return f"{name}\n".encode() * 50


def put(pool, name):
    pool.write_full(name, content(name))
    ledger["objects"].setdefault(pool.name, []).append(name)


def command(cluster, prefix, **arguments):
    code, output, message = cluster.mon_command(json.dumps({"prefix": prefix, "format": "json", **arguments}), b"")
    assert code == 0, f"{prefix}: {message}"
    return output


def write(cluster, fs):
    name = f"pool{GENERATION}"
    command(cluster, "osd pool create", pool=name, pg_num=PGS)
    cluster.wait_for_latest_osdmap()
    ledger["ids"].append(f"pool {cluster.pool_lookup(name)}")
    with cluster.open_ioctx(name) as pool:
        put(pool, f"first of {name}")
    for number in range(CLIENTS):
        with connect() as client, client.open_ioctx(SHARED_POOL) as pool:
            ledger["ids"].append(f"client {client.get_instance_id()}")
            for index in range(OBJECTS):
                put(pool, f"{GENERATION}.{number}.{index}")
    with cluster.open_ioctx(SHARED_POOL) as pool:
        pool.write_full("versioned", content(GENERATION))
        pool.create_snap(GENERATION)
        snapshot = pool.lookup_snap(GENERATION).snap_id
        ledger["snapshots"].append([GENERATION, snapshot])
        ledger["ids"].append(f"snapshot {snapshot}")
        put(pool, "versioned")
    if fs:
        file = fs.open(f"/{GENERATION}", os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644)
        fs.write(file, content(GENERATION), 0)
        fs.fsync(file, 0)
        fs.close(file)
        fs.mkdir(f"/.snap/{GENERATION}", 0o755)
        ledger["files"].append(GENERATION)
    with open("ledger.json", "w") as file:
        json.dump(ledger, file)


def check(cluster, fs):
    for pool_name, names in ledger["objects"].items():
        assert cluster.pool_exists(pool_name), f"{pool_name} is lost"
        with cluster.open_ioctx(pool_name) as pool:
            written = set(names)
            for name in written:
                assert pool.read(name) == content(name), f"{name} in {pool_name} has another content"
            # A listing that times out just ends, so only a read can show that an object is lost.
            listed = {entry.key for entry in pool.list_objects()}
            assert listed >= written, f"the listing of {pool_name} has timed out, or lacks {written - listed}"
            assert listed == written, f"{pool_name} has objects of another pool: {listed - written}"
    with cluster.open_ioctx(SHARED_POOL) as pool:
        for name, snapshot in ledger["snapshots"]:
            assert pool.lookup_snap(name).snap_id == snapshot, f"snapshot {name} has another id"
            pool.set_read(snapshot)
            assert pool.read("versioned") == content(name), f"snapshot {name} has another content"
    for name in ledger["files"]:
        for path in f"/{name}", f"/.snap/{name}/{name}":
            file = fs.open(path, os.O_RDONLY, 0)
            assert fs.read(file, 0, 1 << 16) == content(name), f"{path} has another content"
            fs.close(file)
    twice = {name for name in ledger["ids"] if ledger["ids"].count(name) > 1}
    assert not twice, f"ids were issued twice: {twice}"
    objects = sum(len(set(names)) for names in ledger["objects"].values())
    print(f"intact: {objects} objects, {len(ledger['snapshots'])} snapshots, {len(ledger['files'])} files")


def check_recovery(cluster, fs):
    """Most client ids are not in the ledger, so one that is merely lower than an earlier one counts as issued twice."""
    check(cluster, fs)
    highest = max(int(name.split()[1]) for name in ledger["ids"] if name.startswith("client"))
    assert cluster.get_instance_id() > highest, f"client ids went back from {highest} to {cluster.get_instance_id()}"


with connect() as admin:
    mount = cephfs.LibCephFS(conffile="ceph.conf") if HAS_FILES else None
    if mount:
        mount.mount()
    {"write": write, "check": check, "check_recovery": check_recovery}[FUNCTION](admin, mount)
    if mount:
        mount.shutdown()

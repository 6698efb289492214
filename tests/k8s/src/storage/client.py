"""A client with the key and ConfigMap of ceph-csi: rbd|cephfs NAME write, or rbd|cephfs NAME COUNT to verify.

After each durable write it prints the number of records so far, and the milliseconds since the previous one.
It repeats no write, so any error ends it.
"""
import hashlib
import json
import os
import sys
import time
from pathlib import Path

import cephfs
import rados
import rbd

RECORD_BYTES = 4096
OBJECT_BYTES = 4 << 20
# Consecutive records are in different objects of the image, and so on different OSDs.
OBJECTS = 64
PAUSE_S = 0.2
CONFIG = os.environ.get("CONFIG", "/csi/config.json")
STOP = os.environ.get("STOP", "/tmp/stop")
kind, name, task = sys.argv[1:]


class Image:
    def __init__(self, cluster):
        pool = cluster.open_ioctx("rbd")
        if task == "write":
            rbd.RBD().create(pool, name, OBJECTS * OBJECT_BYTES, features=rbd.RBD_FEATURE_LAYERING)
        self.image = rbd.Image(pool, name)
        self.close = self.image.close

    def offset(self, number):
        return number % OBJECTS * OBJECT_BYTES + number // OBJECTS * RECORD_BYTES

    def write(self, number, content):
        self.image.write(content, self.offset(number))
        self.image.flush()

    def read(self, number):
        return self.image.read(self.offset(number), RECORD_BYTES)


class Directory:
    """Each record is a new file, so that each write needs the MDS."""

    def __init__(self, cluster):
        self.fs = cephfs.LibCephFS(rados_inst=cluster)
        self.fs.mount(b"/volumes/csi", b"cephfs")
        if task == "write":
            self.fs.mkdir(name, 0o755)
        self.close = self.fs.shutdown

    def write(self, number, content):
        file = self.fs.open(f"{name}/{number}", os.O_CREAT | os.O_WRONLY, 0o644)
        self.fs.write(file, content, 0)
        self.fs.fsync(file, 0)
        self.fs.close(file)

    def read(self, number):
        file = self.fs.open(f"{name}/{number}", os.O_RDONLY, 0)
        content = self.fs.read(file, 0, 2 * RECORD_BYTES)
        self.fs.close(file)
        return content


def connect():
    [config] = json.loads(Path(CONFIG).read_text())
    options = {"mon_host": ",".join(config["monitors"]), "key": os.environ["userKey"], "keyring": "/dev/null"}
    # ceph-csi runs as root. The MDS still enforces the key's caps.
    cluster = rados.Rados(rados_id=os.environ["userID"], conf={**options, "client_permissions": "false"})
    cluster.connect()
    assert cluster.get_fsid() == config["clusterID"]
    return cluster


def record(number):
    return hashlib.shake_128(f"{name} {number}".encode()).digest(RECORD_BYTES)


def write(store):
    count, last = 0, time.monotonic()
    while not os.path.exists(STOP):
        store.write(count, record(count))
        count += 1
        print("written", count, round((time.monotonic() - last) * 1000), flush=True)
        last = time.monotonic()
        time.sleep(PAUSE_S)


cluster = connect()
store = {"rbd": Image, "cephfs": Directory}[kind](cluster)
if task == "write":
    write(store)
else:
    for number in range(int(task)):
        assert store.read(number) == record(number), f"record {number} differs"
store.close()

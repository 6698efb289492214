"""The Ceph administrator and client of the backup scenario. The argument names the step."""
import json
import os
import subprocess
import sys

import cephfs
import rados

CONF = "/etc/ceph/ceph.conf"
COUNT = 8
cluster = rados.Rados(conffile=CONF)
cluster.connect()


def ceph(prefix, **arguments):
    code, output, message = cluster.mon_command(json.dumps({"prefix": prefix, **arguments}), b"")
    assert code == 0, f"{prefix}: {code} {message}"
    return output.decode()


def create_keyring(name, *caps):
    os.mkdir(f"/osd/{name}")
    with open(f"/osd/{name}/keyring", "w") as file:
        file.write(ceph("auth get-or-create", entity=name, caps=caps))


def create_pool(pool):
    ceph("osd pool create", pool=pool, pg_num=2)


def prepare():
    for name, value in [("osd_pool_default_size", "1"), ("osd_mclock_skip_benchmark", "true"), ("osd_max_scrubs", "7")]:
        ceph("config set", who="global", name=name, value=value)
    uuid = "00000000-0000-4000-8000-000000000001"
    ceph("osd new", uuid=uuid, id=0)
    create_keyring("osd.0", "mon", "allow profile osd", "mgr", "allow profile osd", "osd", "allow *")
    create_keyring("mds.m", "mon", "allow profile mds", "osd", "allow rwx", "mds", "allow *")
    mkfs = "ceph-osd --mkfs -i 0 --osd-data /osd/osd.0 --keyring /osd/osd.0/keyring --bluestore-block-size 2G --osd-uuid"
    subprocess.run([*mkfs.split(), uuid], check=True)
    for pool in ["before", "meta", "files"]:
        create_pool(pool)
    ceph("fs new", fs_name="vol", metadata="meta", data="files")


def each_item(pool):
    """Yields the pool, the file system, and the name and content of each object and file."""
    fs = cephfs.LibCephFS(conffile=CONF, auth_id="admin", conf={"client_permissions": "false"})
    fs.mount()
    with cluster.open_ioctx(pool) as objects:
        for number in range(COUNT):
            yield objects, fs, f"{pool}{number}", f"{pool} {number} ".encode() * 1000
    fs.shutdown()


def write(pool):
    for objects, fs, name, content in each_item(pool):
        objects.write_full(name, content)
        file = fs.open(f"/{name}", os.O_CREAT | os.O_WRONLY, 0o644)
        fs.write(file, content, 0)
        fs.fsync(file, 0)
        fs.close(file)


def verify(pool):
    for objects, fs, name, content in each_item(pool):
        file = fs.open(f"/{name}", os.O_RDONLY, 0)
        assert objects.read(name, 1 << 20) == content and fs.read(file, 0, 1 << 20) == content, name
        fs.close(file)


def advance():
    create_pool("after")
    for number in range(50):
        ceph("osd unset" if number % 2 else "osd set", key="noscrub")
    write("after")


def check():
    assert "FS_RESTORE_PAUSED" in ceph("health", detail="detail")
    with cluster.open_ioctx("meta") as objects:
        ranks = sum(entry.key.endswith("_inotable") for entry in objects.list_objects())
    ceph("fs restore resume", fs_name="vol", ranks=ranks, yes_i_really_mean_it=True)
    verify("before")
    verify("after")
    assert ceph("config get", who="osd", key="osd_max_scrubs").strip() == "7"
    create_pool("restored")
    write("restored")
    verify("restored")


steps = {"prepare": prepare, "write": lambda: write("before"), "advance": advance, "check": check, "epoch": lambda: None}
steps[sys.argv[1]]()
print(json.loads(ceph("osd dump", format="json"))["epoch"])
cluster.shutdown()

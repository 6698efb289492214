"""data.py write STAGE | verify STAGE...: objects in a pool named STAGE, and files in CephFS if the cluster has one."""
import hashlib
import json
import sys

import cephfs
import rados

cluster = rados.Rados(conffile="/etc/ceph/ceph.conf")
cluster.connect()


def command(prefix, **arguments):
    code, output, text = cluster.mon_command(json.dumps(dict(prefix=prefix, format="json", **arguments)), b"")
    assert code == 0, (prefix, code, text)
    return output


fs = None
if json.loads(command("fs ls")):
    fs = cephfs.LibCephFS(rados_inst=cluster)
    fs.mount()
writes = sys.argv[1] == "write"
for stage in sys.argv[2:]:
    if writes:
        command("osd pool create", pool=stage, pg_num=2)
        command("osd pool application enable", pool=stage, app="test")
    pool = cluster.open_ioctx(stage)
    for index in range(20):
        name = f"{stage}-{index}"
        content = hashlib.shake_128(name.encode()).digest(5000 * (index + 1))
        if writes:
            pool.write_full(name, content)
        assert pool.read(name, 1 << 20) == content, f"object {name} differs"
        if fs:
            file = fs.open(f"/{name}", "w+" if writes else "r", 0o644)
            if writes:
                fs.write(file, content, 0)
                fs.fsync(file, 0)
            assert fs.read(file, 0, 1 << 20) == content, f"file {name} differs"
            fs.close(file)
    pool.close()
if fs:
    fs.shutdown()
cluster.shutdown()

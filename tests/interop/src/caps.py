"""Tries commands and self-managed snapshots under several caps, and prints what each was allowed to do as JSON."""
import json
import sys

import rados

TIMEOUT = 90  # seconds: a quorum on a busy machine takes several elections
DENIED = (-1, -13)
USERS = [
    ("allow rw", "allow r"),
    ("allow rwx", "allow r"),
    ("allow * fsname=a", "allow r"),
    ("profile rbd", "profile rbd pool=vms"),
    ("profile rbd", "profile rbd pool own"),
    ("profile rbd", "allow rw namespace=x"),
    ("profile rbd", "allow rw tag rbd *=*"),
    ('allow r, allow command "osd pool op unmanaged-snap" with poolname=vms', "allow r"),
    ('allow r, allow command version, allow command "osd out" with ids=9', "allow r"),
]


def connect(name, **conf):
    cluster = rados.Rados(conffile=sys.argv[1], name=name, conf=conf)
    cluster.connect(timeout=TIMEOUT)
    return cluster


def run(cluster, prefix, target=None, **arguments):
    return cluster.mon_command(json.dumps(dict(arguments, prefix=prefix)), b"", target=target)


def snapshot(cluster):
    try:
        cluster.open_ioctx("vms").create_self_managed_snap()
        return True
    except (rados.PermissionError, rados.PermissionDeniedError):
        return False


admin = connect("client.admin")
assert run(admin, "osd pool create", pool="vms", pg_num=1)[0] == 0
assert run(admin, "osd pool application enable", pool="vms", app="rbd")[0] == 0
results = {}
for number, (mon, osd) in enumerate(USERS):
    name = f"client.{number}"
    key = run(admin, "auth get-or-create-key", entity=name, caps=["mon", mon, "osd", osd])[1]
    user = connect(name, key=key.decode().strip(), keyring="/dev/null")
    user.wait_for_latest_osdmap()
    results[f"{mon}; {osd}"] = {
        "tell version": run(user, "version", target="a")[0] not in DENIED,
        "tell sessions": run(user, "sessions", target="a")[0] not in DENIED,
        "config-key ls": run(user, "config-key ls")[0] not in DENIED,
        "osd out": run(user, "osd out", ids=["9"])[0] not in DENIED,
        "snapshot": snapshot(user),
    }
    user.shutdown()
admin.shutdown()
json.dump(results, sys.stdout)

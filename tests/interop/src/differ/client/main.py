"""The differential tester's client: runs steps through librados or libcephfs.

Each line on standard input is a list of steps, and is answered by a line with the list of their replies.
Bytes travel as Latin-1 text. The steps are those of step.rs.
"""
import json
import sys

import cephfs
import rados

import filesystem
import manager
import osds
import pools
import scrub
import sessions
from common import command, connect, error_code, has_quorum

CALLS = filesystem.CALLS | manager.CALLS | osds.CALLS | pools.CALLS | sessions.CALLS


def call(user, name, args):
    if name == "has_quorum":  # the only call that works without a quorum
        return {"code": 0, "message": "", "output": json.dumps(has_quorum(*args))}
    cluster = connect(user)
    try:
        cluster.wait_for_latest_osdmap()
        return {"code": 0, "message": "", "output": json.dumps(CALLS[name](cluster, *args))}
    except (rados.Error, cephfs.Error) as error:
        return {"code": error_code(error), "message": str(error), "output": ""}


def run(step):
    user = step.get("user", "admin")
    if "call" in step:
        return call(user, step["call"], step["args"])
    if step["command"].get("prefix") == "mon scrub":
        return scrub.start(user, step["command"])
    return command(user, step["command"], step.get("input", ""))


for line in sys.stdin:
    print(json.dumps([run(step) for step in json.loads(line)]), flush=True)

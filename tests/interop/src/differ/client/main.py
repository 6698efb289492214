"""The differential tester's client: runs each step on standard input through librados or libcephfs, and prints its reply.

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


for line in sys.stdin:
    step = json.loads(line)
    user = step.get("user", "admin")
    if "call" in step:
        reply = call(user, step["call"], step["args"])
    elif step["command"].get("prefix") == "mon scrub":
        reply = scrub.start(user, step["command"])
    else:
        reply = command(user, step["command"], step.get("input", ""))
    print(json.dumps(reply), flush=True)

"""Runs command lines as the `ceph` CLI does, all in one process: its parser, its library, no start-up each time.

Standard input is a JSON list; an entry is either a command line (a list of words; `-i TEXT` gives input) or the
JSON of a command. Printed are code, message and output of each; on standard error, what took how long, so that a run
that is stopped tells where it waited.
"""
import json
import sys
import time

import rados
from ceph_argparse import parse_json_funcsigs, validate_command

INVALID = 22
TIMEOUT = 90  # seconds: a ceph-mon quorum on a busy machine takes several elections

cluster = rados.Rados(conffile=sys.argv[1], name="client.admin")
cluster.connect(timeout=TIMEOUT)


def ask(command, data=b""):
    print(f"asks {command['prefix']}", end="", file=sys.stderr, flush=True)
    start = time.monotonic()
    code, output, message = cluster.mon_command(json.dumps(command), data, timeout=TIMEOUT)
    print(f": {code} after {time.monotonic() - start:.1f} s", file=sys.stderr)
    return {"code": code, "message": message, "output": output.decode("utf-8", "replace")}


signatures = parse_json_funcsigs(ask({"prefix": "get_command_descriptions"})["output"], "cli")
replies = []
for command in json.load(sys.stdin):
    if isinstance(command, dict):
        data = command.pop("-i", "").encode()
        replies.append(ask(command, data))
        continue
    data = b""
    if "-i" in command:
        at = command.index("-i")
        data = command[at + 1].encode()
        del command[at : at + 2]
    try:
        valid = validate_command(signatures, command)
    except Exception as error:
        replies.append({"code": -INVALID, "message": f"refused by the parser: {error}", "output": ""})
        continue
    if valid:
        replies.append(ask(valid, data))
    else:
        replies.append({"code": -INVALID, "message": "refused by the parser", "output": ""})
cluster.shutdown()
json.dump(replies, sys.stdout)

"""Calls on managers, their modules and health checks."""
import json
import time
from concurrent.futures import ThreadPoolExecutor

from common import becomes_true, command, query, require
from filesystem import paused_mds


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


def reports_slow_op(_, name):
    """Returns whether SLOW_OPS comes to name a monitor that waits for the manager's reply to a relayed command.

    The command creates a subvolume while the MDS is paused, and must succeed afterwards.
    """

    def names_monitor():
        check = query("health")["checks"].get("SLOW_OPS")
        return check and "mon." in check["summary"]["message"]

    with ThreadPoolExecutor() as threads, paused_mds("f0"):
        reply = threads.submit(require, "fs subvolume create", vol_name="f0", sub_name=name)
        is_reported = becomes_true(lambda: reply.done() or names_monitor(), interval=1) and not reply.done()
    reply.result()
    return is_reported


CALLS = {
    "has_managers": has_managers,
    "has_check": has_check,
    "post_crash": post_crash,
    "subvolume_caps": subvolume_caps,
    "manager_command": manager_command,
    "reports_slow_op": reports_slow_op,
}

"""Calls on CephFS and its MDS daemons."""
import contextlib
import json
import os
import signal
import socket
import struct

import cephfs

from common import CONF, admin_socket, becomes_true, query

mounts = []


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


def has_mds_state(_, name, state):
    """Returns whether an MDS comes to have this state in the FSMap. None means that it is not listed."""

    def current():
        fs_map = query("fs dump")
        daemons = fs_map["standbys"] + [mds for fs in fs_map["filesystems"] for mds in fs["mdsmap"]["info"].values()]
        return next((mds["state"] for mds in daemons if mds["name"] == name), None)

    return becomes_true(lambda: current() == state)


def mds_socket(name):
    return os.path.join(os.path.dirname(CONF), f"mds.{name}", "asok")


@contextlib.contextmanager
def paused_mds(fs_name):
    """Stops the MDS of rank 0 with SIGSTOP for the duration of a `with` statement."""
    mds_map = query("fs get", fs_name=fs_name)["mdsmap"]
    with socket.socket(socket.AF_UNIX) as admin:
        admin.connect(mds_socket(mds_map["info"][f"gid_{mds_map['up']['mds_0']}"]["name"]))
        pid, _, _ = struct.unpack("3i", admin.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def flush_journal(_, name):
    """Has an MDS flush its journal, and returns the result code."""
    return json.loads(admin_socket(mds_socket(name), {"prefix": "flush journal", "format": "json"}))["return_code"]


def purge_strays(_, name):
    """Returns whether an MDS comes to have no strays. Its journal pins them, one directory level per flush."""

    def is_purged():
        flush_journal(_, name)
        counters = json.loads(admin_socket(mds_socket(name), {"prefix": "perf dump", "format": "json"}))
        return counters["mds_cache"]["num_strays"] == 0

    return becomes_true(is_purged, interval=1)


def remove_cephfs_snap(_, name):
    """Returns whether the removal comes to reach the data pool. The MDS tells the monitor only at its next tick."""

    def snap_seq():
        return next(one for one in query("osd dump")["pools"] if one["pool_name"] == "data")["snap_seq"]

    before = snap_seq()
    mount().rmdir(f"/.snap/{name}")
    return becomes_true(lambda: snap_seq() > before)


CALLS = {
    "unmount": unmount,
    "flush_journal": flush_journal,
    "purge_strays": purge_strays,
    "write_file": write_file,
    "has_mds_state": has_mds_state,
    "remove_cephfs_snap": remove_cephfs_snap,
    "mkdir": lambda _, path: mount().mkdir(path, 0o755),
}

"""Calls on pools, their objects and their snapshots."""
from common import becomes_true, new_client, query, temporary_user


def in_pool(function):
    def call(cluster, pool, *args):
        with cluster.open_ioctx(pool) as ioctx:
            return function(ioctx, *args)

    return call


def read(ioctx, name, snap=None):
    if snap:
        ioctx.set_read(ioctx.lookup_snap(snap).snap_id)
    return ioctx.read(name).decode()


def has_objects(_, pool):
    """Returns whether the monitor learns from the manager that a pool is not empty."""
    return becomes_true(lambda: any(one["name"] == pool and one["stats"]["objects"] for one in query("df")["pools"]))


def has_flag(_, pool, flag, is_set):
    """Returns whether a pool comes to have, or to lose, a flag."""

    def flags():
        return next(one for one in query("osd dump")["pools"] if one["pool_name"] == pool)["flags_names"].split(",")

    return becomes_true(lambda: (flag in flags()) == is_set)


def purges_snaps(_):
    """Returns whether the OSDs come to trim all removed snapshots, which then leave the OSD map."""

    def is_purged():
        # The entry of a pool that was deleted before its snapshots were trimmed stays for good.
        dump = query("osd dump")
        return not {entry["pool"] for entry in dump["removed_snaps_queue"]} & {pool["pool"] for pool in dump["pools"]}

    return becomes_true(is_purged)


def keeps_rbd_snapshot(_, pool):
    """Returns whether a self-managed snapshot of a user with `profile rbd` keeps an object's content, and removes it."""
    with temporary_user(pool, "profile rbd", f"profile rbd pool={pool}"):
        with new_client(pool) as client, client.open_ioctx(pool) as ioctx:
            ioctx.write_full("object", b"before")
            snap = ioctx.create_self_managed_snap()
            ioctx.set_self_managed_snap_write([snap])
            ioctx.write_full("object", b"after")
            ioctx.set_read(snap)
            content = ioctx.read("object")
            ioctx.remove_self_managed_snap(snap)
            return content == b"before"


def reports_usage(cluster, pool):
    """Returns whether pool statistics come to count a pool's one object, and statfs to agree with `df`."""
    with cluster.open_ioctx(pool) as ioctx:
        return becomes_true(
            lambda: ioctx.get_stats()["num_objects"] == 1
            and 0 < cluster.get_cluster_stats()["kb"] == query("df")["stats"]["total_bytes"] // 1024
        )


CALLS = {
    "has_objects": has_objects,
    "has_flag": has_flag,
    "purges_snaps": purges_snaps,
    "keeps_rbd_snapshot": keeps_rbd_snapshot,
    "reports_usage": reports_usage,
    "create_pool": lambda cluster, pool: cluster.create_pool(pool),
    "delete_pool": lambda cluster, pool: cluster.delete_pool(pool),
    "create_snap": in_pool(lambda ioctx, name: ioctx.create_snap(name)),
    "remove_snap": in_pool(lambda ioctx, name: ioctx.remove_snap(name)),
    "create_self_managed_snap": in_pool(lambda ioctx: ioctx.create_self_managed_snap()),
    "remove_self_managed_snap": in_pool(lambda ioctx, snap: ioctx.remove_self_managed_snap(snap)),
    "write": in_pool(lambda ioctx, name, text: ioctx.write_full(name, text.encode())),
    "read": in_pool(read),
}

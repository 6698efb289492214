"""Calls on OSDs, their PGs and the OSD map."""
import glob
import json
import os
import time

from common import CONF, admin_socket, becomes_true, command, has_quorum, query, query_leader, require


def fill_osd(cluster, osd, state):
    """Has an OSD report itself as nearfull, backfillfull or full. Returns whether the map then says so."""
    cluster.osd_command(osd, json.dumps({"prefix": "injectfull", "type": state}), b"")
    return becomes_true(lambda: state in query("osd info", id=osd)["state"])


def query_osd(cluster, osd, prefix, **arguments):
    return json.loads(cluster.osd_command(osd, json.dumps({"prefix": prefix, "format": "json", **arguments}), b"")[1])


def has_option(cluster, osd, name, value):
    """Returns whether an OSD comes to run with this value of an option."""
    return becomes_true(lambda: query_osd(cluster, osd, "config get", var=name)[name] == value)


def commit_osd_maps():
    """Commits two OSD map epochs that together change nothing."""
    for prefix in ["osd set", "osd unset"]:
        require(prefix, key="notieragent")


def gets_full_maps(cluster, osd):
    """Returns whether an OSD that rejects every incremental map reaches a new epoch, which takes MMonGetOSDMap."""
    option = "osd_inject_bad_map_crc_probability"
    if not becomes_true(lambda: float(query_osd(cluster, osd, "config get", var=option)[option]) == 1):
        return False
    commit_osd_maps()
    epoch = query("osd stat")["epoch"]
    return becomes_true(lambda: int(query_osd(cluster, osd, "status")["newest_map"]) >= epoch)


def trims_past(epoch):
    """Returns whether the monitor trims an OSD map epoch once there are newer ones."""

    def is_trimmed():
        commit_osd_maps()
        return query("report")["osdmap_first_committed"] > epoch

    return becomes_true(is_trimmed, interval=2)


def have_passed(epoch, lost_pool=None, lost_osd=None):
    """Returns whether the leader comes to know that no pool or OSD but the lost ones needs the maps up to an epoch."""
    pools = [pool["pool"] for pool in query("osd dump")["pools"] if pool["pool_name"] != lost_pool]

    def is_reported():
        commit_osd_maps()
        clean = query_leader("report")["osdmap_clean_epochs"]
        floors = {pool["poolid"]: pool["floor"] for pool in clean["last_epoch_clean"]["per_pool"]}
        osd_epochs = [osd["epoch"] for osd in clean["osd_epochs"] if osd["id"] != lost_osd]
        return min([floors.get(pool, 0) for pool in pools] + osd_epochs) > epoch

    return becomes_true(is_reported, interval=2)


def keeps_maps_of_lost_pg(_, pool):
    """Returns whether a trim keeps the OSD maps since the only copy of a pool's only PG went down and out.

    Trimming is blocked until only that PG needs those maps, and there are older ones to trim. The next trim shows how
    far the monitor goes. This is one call, because all PGs must be active between steps.
    """
    block = {"who": "mon", "name": "mon_debug_block_osdmap_trim"}
    require("config set", value="true", **block)
    blocked_at = query("osd stat")["epoch"]
    has_older_maps = have_passed(blocked_at)
    osd = query("osd map", pool=pool, object="object")["up_primary"]
    for prefix in ["osd add-noup", "osd down", "osd out"]:
        require(prefix, ids=[str(osd)])
    down_at = query("osd info", id=osd)["down_at"]
    is_ready = has_older_maps and have_passed(down_at, pool, osd)
    commit_osd_maps()  # a trim always keeps the two newest maps
    require("config rm", **block)
    is_kept = is_ready and trims_past(blocked_at) and query("report")["osdmap_first_committed"] <= down_at
    for prefix in ["osd in", "osd rm-noup"]:
        require(prefix, ids=[str(osd)])
    return is_kept


def marks_out_between_elections(_, osd):
    """Marks a down OSD in. Returns whether it comes to be marked out, with two seconds between elections."""
    sockets = sorted(glob.glob(os.path.join(os.path.dirname(CONF), "*.asok")))
    status = query("quorum_status")
    first_epoch = status["election_epoch"]
    is_led_by_ceph_mon = "moncluster_version" not in query("mon metadata", id=status["quorum_leader_name"])
    overdue_at = time.monotonic() + 30

    def is_out_after_election():
        # If an election discards its proposal, ceph-mon forgets the down OSD until the next OSD map.
        if is_led_by_ceph_mon and time.monotonic() > overdue_at:
            commit_osd_maps()
        # Of three monitors this one is a peon, so the leader stays the same.
        admin_socket(sockets[-1], {"prefix": "quorum exit", "yes_i_really_mean_it": True})
        admin_socket(sockets[-1], {"prefix": "quorum enter"})
        return has_quorum(*sockets) and query("osd info", id=osd)["in"] == 0

    command("admin", {"prefix": "osd in", "ids": [str(osd)]})
    return becomes_true(is_out_after_election, interval=2) and query("quorum_status")["election_epoch"] > first_epoch


def has_state(_, osd, name, value):
    """Returns whether a field of an OSD in the map comes to have this value."""
    return becomes_true(lambda: query("osd info", id=osd)[name] == value)


def list_pgs(cluster):
    """Returns the manager's PG statistics, or none while it is not available."""
    code, output, _ = cluster.mgr_command(json.dumps({"prefix": "pg ls", "format": "json"}), b"")
    return json.loads(output).get("pg_stats", []) if code == 0 else []


def unrecovered_pg(cluster):
    """Describes a PG that has not reported all its data on the OSDs that the current map gives it, or returns None.

    The summary in `status` lags by seconds. It can show clean PGs while a replaced or killed OSD is still empty, and the
    next episode would then remove the only other copy.
    """
    osd_map = query("osd dump")
    up_from = {osd["osd"]: osd["up_from"] for osd in osd_map["osds"]}
    sizes = {str(pool["pool"]): pool["size"] for pool in osd_map["pools"]}
    pgs = list_pgs(cluster)
    if len(pgs) != sum(pool["pg_num"] for pool in osd_map["pools"]):
        return f"the manager lists {len(pgs)} PGs"
    for pg in pgs:
        reply = command("admin", {"prefix": "pg map", "pgid": pg["pgid"], "format": "json"})
        if reply["code"] != 0:
            return reply["message"]
        up = [osd for osd in json.loads(reply["output"])["up"] if osd in up_from]
        is_current = all(osd in pg["acting"] and int(pg["reported_epoch"]) >= up_from[osd] for osd in up)
        is_undersized = len(up) < sizes[pg["pgid"].split(".")[0]]
        if not (is_current and (is_undersized or "clean" in pg["state"])):
            return f"{pg['pgid']} maps to {up}, and was {pg['state']} on {pg['acting']} in epoch {pg['reported_epoch']}"
    return None


CALLS = {
    "fill_osd": fill_osd,
    "has_option": has_option,
    "gets_full_maps": gets_full_maps,
    "trims_maps": lambda _: trims_past(query("osd stat")["epoch"]),
    "keeps_maps_of_lost_pg": keeps_maps_of_lost_pg,
    "marks_out_between_elections": marks_out_between_elections,
    "has_state": has_state,
    "unrecovered_pg": unrecovered_pg,
}

"""Calls on what a client's session gets from a monitor: rights, config, the cluster log and the service map."""
import errno
import json

from common import becomes_true, command, new_client, query, result_code, temporary_user


def tell(cluster, prefix):
    """Returns the result code of `ceph tell mon.a`.

    A restarted ceph-mon peon rejects logins until it has global IDs again, and librados then fails with ENXIO.
    """
    code = None

    def is_answered():
        nonlocal code
        code = cluster.mon_command(json.dumps({"prefix": prefix}), b"", target="a")[0]
        return code != -errno.ENXIO

    becomes_true(is_answered)
    return code


def first_config(_):
    """Returns the values of an option that new clients get, each at a random monitor and right after `config set`.

    The option cannot change at run time, so a client keeps the value of its subscription's first update.
    """
    option, values = {"who": "client.reader", "name": "rgw_dns_name"}, []
    for value in ["one", "two", "three"]:
        client = new_client("reader", mon_client_hunt_parallel="1")
        command("admin", {"prefix": "config set", "value": value, **option})
        with client:
            values.append(client.conf_get(option["name"]))
    command("admin", {"prefix": "config rm", **option})
    return values


def fences_client(cluster):
    """Returns whether a client's writes fail while it is blocklisted, and only then."""
    with new_client("admin") as client, client.open_ioctx("p0") as ioctx:

        def write():
            client.wait_for_latest_osdmap()
            return result_code(ioctx.write_full, "object", b"data")

        could_write = write() == 0
        cluster.blocklist_add(client.get_addrs())
        is_fenced = becomes_true(lambda: write() == -errno.ESHUTDOWN)
        command("admin", {"prefix": "osd blocklist", "blocklistop": "rm", "addr": client.get_addrs()})
        return could_write and is_fenced and becomes_true(lambda: write() == 0)


def revoke_caps(_, user):
    """Reduces a user's caps and then removes the user. Returns the result codes of a connected client and of new ones."""

    def attempts(client):
        logged = client.mon_command(json.dumps({"prefix": "log", "logtext": [user]}), b"")[0]
        with client.open_ioctx("p0") as ioctx:
            return [logged, result_code(ioctx.write_full, "object", b"data"), result_code(ioctx.read, "object")]

    entity = f"client.{user}"
    with temporary_user(user, "allow rw", "allow rw"), new_client(user) as connected:
        codes = {"at first": attempts(connected)}
        command("admin", {"prefix": "auth caps", "entity": entity, "caps": ["mon", "allow r", "osd", "allow r"]})
        codes["connected, after auth caps"] = attempts(connected)
        with new_client(user) as client:
            codes["new, after auth caps"] = attempts(client)
        client = new_client(user)
        command("admin", {"prefix": "auth rm", "entity": entity})
        codes["connected, after auth rm"] = attempts(connected)
        codes["new, after auth rm"] = result_code(client.connect)
        client.shutdown()
        return codes


def lists_service(_, name):
    """Returns whether `status` comes to list a service daemon with its metadata, and to drop it after its shutdown."""

    def listed():
        return query("status")["servicemap"]["services"].get("gateway", {}).get("daemons", {}).get(name, {})

    with new_client("admin") as client:
        client.service_daemon_register("gateway", name, {"zone": name})
        is_listed = becomes_true(lambda: listed().get("metadata", {}).get("zone") == name)
    return is_listed and becomes_true(lambda: not listed())


def follows_log(_, text):
    """Returns whether a subscriber of the cluster log gets another client's lines, each once and in order."""
    received, lines = [], [f"{text} {number}" for number in range(3)]

    def log(line):
        command("admin", {"prefix": "log", "logtext": [line]})

    def is_subscribed():
        log(text)
        return text.encode() in received

    with new_client("reader") as client:
        client.monitor_log("info", lambda *fields: received.append(fields[-1]), None)
        if not becomes_true(is_subscribed):
            return False
        for line in lines:
            log(line)
        becomes_true(lambda: lines[-1].encode() in received)
    wanted = [line.encode() for line in lines]
    return [line for line in received if line in wanted] == wanted


def audit_denial(_, pool):
    """Returns the audit log's entries for a denied `osd pool create`, without the client's address, or False."""

    def entries():
        logged = query("log last", num=1000, level="info", channel="audit")
        return [
            [entry["priority"], entry["message"].partition(" entity=")[2]]
            for entry in logged
            if "client.reader" in entry["message"] and pool in entry["message"]
        ]

    code = command("reader", {"prefix": "osd pool create", "pool": pool})["code"]
    return code == -errno.EACCES and becomes_true(entries) and entries()


CALLS = {
    "tell": tell,
    "first_config": first_config,
    "fences_client": fences_client,
    "revoke_caps": revoke_caps,
    "lists_service": lists_service,
    "follows_log": follows_log,
    "audit_denial": audit_denial,
}

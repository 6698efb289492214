"""Connections, commands and waits, which all calls share."""
import contextlib
import json
import socket
import sys
import time

import rados

CONF = sys.argv[1]
WAIT_TIMEOUT = int(sys.argv[2])  # seconds
POLL_INTERVAL = 0.2
clients = {}


class Client(rados.Rados):
    """A client that reconnects quickly."""

    def connect(self):
        # Until it has connected, the hunt interval is also its timeout for the config.
        super().connect()
        self.conf_set("mon_client_hunt_interval", "0.2")


def new_client(user, **conf):
    """Returns a client that is not connected yet. A `with` statement connects it, and shuts it down."""
    # If a keepalive is acknowledged within microseconds, librados takes the negative delay for a timeout and
    # reconnects. It then resends the operation in flight, which may run twice.
    conf["mon_client_ping_timeout"] = "0"
    if user != "admin":
        key = command("admin", {"prefix": "auth get-key", "entity": f"client.{user}"})["output"]
        conf |= {"key": key.strip(), "keyring": ""}
    return Client(conffile=CONF, name=f"client.{user}", conf=conf)


def connect(user):
    if user not in clients:
        clients[user] = new_client(user)
        clients[user].connect()
    return clients[user]


def command(user, words, data=""):
    code, output, message = connect(user).mon_command(json.dumps(words), data.encode("latin-1"))
    return {"code": code, "message": message, "output": output.decode("latin-1")}


def require(prefix, **arguments):
    """Runs a command that must succeed. Otherwise the client exits, as equal errors on both clusters would pass."""
    reply = command("admin", {"prefix": prefix, **arguments})
    if reply["code"] != 0:
        raise RuntimeError(f"{prefix} {arguments}: {reply['code']} {reply['message']}")


def error_code(error):
    return -abs(getattr(error, "errno", None) or 1)


def result_code(function, *args):
    """Calls librados, and returns 0 or a negative errno."""
    try:
        function(*args)
        return 0
    except rados.Error as error:
        return error_code(error)


@contextlib.contextmanager
def temporary_user(user, mon, osd):
    """Creates a user with these caps for the duration of a `with` statement."""
    command("admin", {"prefix": "auth add", "entity": f"client.{user}", "caps": ["mon", mon, "osd", osd]})
    try:
        yield
    finally:
        command("admin", {"prefix": "auth rm", "entity": f"client.{user}"})


def query(prefix, **arguments):
    return json.loads(command("admin", {"prefix": prefix, "format": "json", **arguments})["output"])


def query_leader(prefix):
    """Queries the leader. A ceph-mon peon answers from its own memory, which lacks the OSDs' beacons."""
    status = query("quorum_status")
    leader = next(mon for mon in status["monmap"]["mons"] if mon["name"] == status["quorum_leader_name"])
    with new_client("admin", mon_host_override="v2:" + leader["public_addrs"]["addrvec"][0]["addr"]) as client:
        return json.loads(client.mon_command(json.dumps({"prefix": prefix, "format": "json"}), b"")[1])


def becomes_true(condition, interval=POLL_INTERVAL):
    deadline = time.monotonic() + WAIT_TIMEOUT
    while time.monotonic() < deadline:
        if condition():
            return True
        time.sleep(interval)
    return False


def admin_socket(path, words):
    """Returns the output of an admin socket command."""
    with socket.socket(socket.AF_UNIX) as admin:
        admin.connect(path)
        admin.sendall(json.dumps(words).encode() + b"\0")
        stream = admin.makefile("rb")
        return stream.read(int.from_bytes(stream.read(4), "big"))


def mon_status(path):
    """Asks a monitor's admin socket. Returns an empty status while nothing listens there."""
    try:
        return json.loads(admin_socket(path, {"prefix": "mon_status", "format": "json"}))
    except (OSError, ValueError):
        return {}


def has_quorum(*sockets):
    """Returns whether all monitors come to be in one quorum, with the newest monmap."""

    def is_formed():
        statuses = [mon_status(path) for path in sockets]
        if any(len(status.get("quorum", [])) != len(sockets) for status in statuses):
            return False
        epochs = {(status["election_epoch"], status["monmap"]["epoch"]) for status in statuses}
        return len(epochs) == 1 and query("mon dump")["epoch"] == statuses[0]["monmap"]["epoch"]

    return becomes_true(is_formed, interval=0.05)

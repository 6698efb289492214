"""Starts a Ceph daemon: KIND ID [OPTION...]. For an OSD it first checks the volume, and creates or expands the store."""
import json
import os
import shutil
import subprocess
import sys

SECRET = "/etc/ceph-daemon"
DEVICE = "/dev/osd-block"
VOLUME = "/var/lib/ceph/osd"
CRASHES = "/var/lib/ceph/crash"
# Posts the crash reports of the pod's earlier containers, with the arguments of `ceph` in "$@".
POST_CRASHES = f"""for report in {CRASHES}/*/meta; do
  for attempt in 1 2 3 4 5; do
    [ -e "$report" ] && timeout 60 ceph "$@" crash post -i "$report" && rm -r "${{report%/meta}}"
    [ -e "$report" ] && sleep 30
  done
done >/dev/null 2>&1 &"""
# A smaller gain is a rounding of BlueStore, or a fluctuation of the free space.
GROWTH_BYTES_MIN = 64 << 20
# The operator reports these exit codes as the state Refused. The second proves that the OSD's store is not on the volume.
REFUSED = 78
BLANK = 79
# Partition tables, file systems, LVM, LUKS and RAID have a signature this near to either end of a device.
SIGNATURE_BYTES = 4 << 20


def read(path):
    with open(path) as file:
        return file.read().strip()


def fail(code, message):
    print(message, file=sys.stderr)
    sys.exit(code)


def address_options():
    """Selects the pod's address of the monitors' IP family."""
    ipv6 = "v2:[" in read("/etc/ceph/ceph.conf")
    for ip in os.environ["POD_IPS"].split(","):
        if (":" in ip) == ipv6:
            address = f"[{ip}]" if ipv6 else ip
            return [f"--public-addr={address}", f"--ms-bind-ipv6={int(ipv6)}", f"--ms-bind-ipv4={int(not ipv6)}"]
    fail(1, "the pod has no address of the monitors' IP family")


def check_is_new(is_empty):
    """An empty OSD must not take the ID of one that held PGs: its peers would trust its empty history."""
    if read(f"{SECRET}/mkfs") == "never":
        if is_empty:
            fail(BLANK, "the volume is blank, and the OSD has been up before")
        fail(REFUSED, "the volume holds other data than the OSD's store")


def run(*command):
    """Exits silently on failure, because the status shows the last line of the log."""
    if subprocess.run(command).returncode != 0:
        sys.exit(1)


def mkfs(command, uuid):
    run(*command, "--mkfs", f"--osd-uuid={uuid}")


def file_size(wanted, allocated):
    return min(wanted, shutil.disk_usage(VOLUME).free + allocated) * 9 // 10 >> 20 << 20


def expand(data, label):
    """Without this step BlueStore counts the new space of a device as used."""
    with open(f"{data}/block", "rb") as block:
        size = block.seek(0, os.SEEK_END)
    if size >= label.get("size", size) + GROWTH_BYTES_MIN:
        run("ceph-bluestore-tool", "bluefs-bdev-expand", "--path", data)


def prepare_file(command, uuid):
    data = f"{VOLUME}/{uuid}"
    command.append(f"--osd-data={data}")
    if os.path.exists(f"{data}/ready"):
        block = os.stat(f"{data}/block")
        size = file_size(int(os.environ["OSD_BYTES"]), block.st_blocks * 512)
        if size >= block.st_size + GROWTH_BYTES_MIN:
            os.truncate(f"{data}/block", size)
        return expand(data, read_label(f"{data}/block"))
    others = sorted(set(os.listdir(VOLUME)) - {"lost+found", uuid})
    if others:
        fail(REFUSED, f"the volume holds other files, such as {others[0]!r}: empty it, or remove the OSD")
    check_is_new(not os.path.isdir(data) or not os.listdir(data))
    # An interrupted mkfs of this OSD, which has never been up.
    shutil.rmtree(data, ignore_errors=True)
    os.mkdir(data)
    size = file_size(int(read(f"{SECRET}/bytes")), 0)
    mkfs([*command, f"--bluestore-block-size={size}"], uuid)


def is_blank():
    try:
        with open(DEVICE, "rb") as device:
            start = device.read(SIGNATURE_BYTES)
            device.seek(-SIGNATURE_BYTES, os.SEEK_END)
            return not (start + device.read()).strip(b"\0")
    except OSError as error:
        fail(1, f"cannot read the volume: {error.strerror}")


def read_label(device):
    shown = subprocess.run(["ceph-bluestore-tool", "show-label", "--dev", device], stdout=subprocess.PIPE)
    return json.loads(shown.stdout).get(device, {}) if shown.returncode == 0 else {}


def prepare_block(command, uuid):
    if not os.access(DEVICE, os.R_OK | os.W_OK):
        group = os.stat(DEVICE).st_gid
        fail(1, f"no access to the block volume, whose group is {group}: see spec.securityContext, or the "
                "container runtime's device_ownership_from_security_context")
    # The data directory is only a copy of the device's label.
    data = "/run/ceph/osd"
    command.append(f"--osd-data={data}")
    shutil.rmtree(data, ignore_errors=True)
    os.mkdir(data)
    label = read_label(DEVICE)
    is_own = label.get("osd_uuid") == uuid
    if is_own and label.get("ready"):
        prime = ["prime-osd-dir", "--dev", DEVICE, "--path", data, "--no-mon-config"]
        run("ceph-bluestore-tool", *prime)
        if not os.path.lexists(f"{data}/block"):
            os.symlink(DEVICE, f"{data}/block")
        return expand(data, label)
    if label and not is_own:
        fail(REFUSED, f"the volume holds another OSD, {label.get('osd_uuid')}: zap it, or remove this OSD")
    is_empty = is_blank()
    check_is_new(is_empty)
    if not (is_own or is_empty or read(f"{SECRET}/mkfs") == "overwrite"):
        fail(REFUSED, "the volume is not blank: annotate the PVC with moncluster.io/overwrite=true, or remove the OSD")
    os.symlink(DEVICE, f"{data}/block")
    if is_own:
        # A resumed mkfs does not write these files again.
        for name, content in [("fsid", uuid), ("type", "bluestore")]:
            with open(f"{data}/{name}", "w") as file:
                file.write(content + "\n")
    mkfs(command, uuid)


def main():
    kind, name, *options = sys.argv[1:]
    command = [f"ceph-{kind}", f"--id={name}", f"--keyring={SECRET}/keyring", *address_options(), *options]
    # A daemon writes a crash report only if this directory exists.
    os.makedirs(CRASHES, exist_ok=True)
    subprocess.run(["sh", "-c", POST_CRASHES, "sh", f"--name={kind}.{name}", f"--keyring={SECRET}/keyring"])
    if kind == "osd":
        prepare = prepare_block if os.path.exists(DEVICE) else prepare_file
        prepare(command, os.environ["OSD_UUID"])
    os.execvp(command[0], [*command, "--foreground"])


main()

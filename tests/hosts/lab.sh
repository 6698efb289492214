# The hosts a, b and c at 10.0.0.1 to 10.0.0.3, as in the guides. Each is an overlay of a Debian root, with systemd as process 1 of
# its own namespaces. A host has no route to this machine's network and none of its disks, and /sys and /proc/sys are read-only.
HOSTS=(a b c)
declare -A IP=([a]=10.0.0.1 [b]=10.0.0.2 [c]=10.0.0.3) SUPERVISOR
CLEAN_ENV=(env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8)
APT_INSTALL='apt-get install -q -y --no-install-recommends'

fail() {
    echo "$*" >&2
    return 1
}

# await SECONDS COMMAND...
await() {
    local limit=$1 start=$SECONDS output
    shift
    until output=$("$@" 2>&1); do
        [ $((SECONDS - start)) -lt "$limit" ] || { fail "not within $limit s: $*"$'\n'"$output"; return; }
        # Slow conditions are asked less often, because each `ceph` takes a good part of a CPU second.
        sleep $((SECONDS - start < 20 ? 1 : 5))
    done
}

# add_layer NAME SCRIPT: runs SCRIPT with this machine's network on top of $LOWER, and adds its changes to $LOWER.
# They are cached until the script or the packages below change.
add_layer() {
    local layer=$CACHE/hosts/$RELEASE-$1 key
    key=$(cat "${LOWER%%:*}/var/lib/dpkg/status" - <<<"$2" | sha256sum)
    mkdir -p "$layer"
    (
        flock 9
        [ "$(cat "$layer/key" 2>/dev/null)" != "$key" ] || exit 0
        echo "== installing the packages of layer $RELEASE-$1"
        rm -rf "$layer"/*
        mkdir "$layer"/{files,work,root}
        DEBIAN_FRONTEND=noninteractive SYSTEMD_OFFLINE=1 unshare --mount --pid --fork bash -ec '
            mount -t overlay overlay -o "lowerdir=$1,upperdir=$0/files,workdir=$0/work" "$0/root"
            mount -t proc -o ro proc "$0/root/proc"
            PATH=/usr/sbin:/usr/bin exec chroot "$0/root" sh -ec "apt-get update; $2"' "$layer" "$LOWER" "$2" >"$layer/log" 2>&1 ||
            fail "$(tail "$layer/log")"
        echo "$key" >"$layer/key"
    ) 9>"$layer.lock"
    LOWER=$layer/files:$LOWER
}

add_systemd() {
    add_layer "${1:-systemd}" "$APT_INSTALL systemd systemd-sysv dbus curl jq iproute2 logrotate procps psmisc ${2:-}; apt-get clean"
}

connect_hosts() {
    local host
    mount -t tmpfs tmpfs /run
    ip link add switch up type bridge
    for host in "${HOSTS[@]}"; do
        ip netns add $host
        ip link add to-$host up master switch type veth peer eth0 netns $host
        ip -netns $host address add ${IP[$host]}/24 dev eth0
        ip -netns $host link set eth0 up
    done
}

# Runs as process 1 of a host's namespaces.
init() {
    local host=$1 files=$LAB/$1 pid unit
    read -r pid _ </proc/self/stat
    mount -t overlay overlay -o "lowerdir=$LOWER,upperdir=$files/changes,workdir=$files/work" "$files/root"
    cd "$files/root"
    mkdir -p var/lib/containers shared old
    mount --bind "$files/containers" var/lib/containers
    mount --bind "$LAB/shared" shared
    mount -t proc proc proc
    mount --bind -o ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    mount -t tmpfs -o mode=755 tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    cp -a /dev/{null,zero,full,random,urandom,tty} dev
    mkdir dev/{pts,shm} run/udev
    mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    # Other suites leave logs in the root, to which the user ceph cannot write.
    find var/log/ceph -type f -user root -delete
    echo $host >etc/hostname
    hostname $host
    md5sum <<<$host | cut -c-32 >etc/machine-id
    rm -f etc/resolv.conf
    echo nameserver 10.0.0.53 >etc/resolv.conf
    printf '%s\n' '127.0.0.1 localhost registry.example' '10.0.0.1 a' '10.0.0.2 b' '10.0.0.3 c' >etc/hosts
    for unit in {console-getty,systemd-{udevd,sysctl,binfmt,modules-load,pstore,random-seed,firstboot},nvmf-autoconnect}.service timers.target; do
        ln -sf /dev/null etc/systemd/system/$unit
    done
    # The hosts share this machine's disk, of which the tests may assume only 6 % to be free.
    mkdir -p etc/systemd/system.conf.d
    printf '[Manager]\nDefaultEnvironment=MON_BACKUP_MIN_AVAIL=5\n' >etc/systemd/system.conf.d/lab.conf
    echo "$pid" >"$files/pid"
    pivot_root . old
    hash -r
    umount --lazy /old
    mount --make-rshared /
    exec "${CLEAN_ENV[@]}" container=lab setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio /lib/systemd/systemd
}

boot() {
    local host
    for host; do
        mkdir -p "$LAB/$host"/{changes,work,root,containers}
        mkdir -p "$CGROUP/$host"
        (
            echo 0 >"$CGROUP/$host/cgroup.procs"
            exec setsid nsenter --net=/run/netns/$host unshare --mount --uts --ipc --pid --cgroup --fork \
                bash -ec "$(declare -p CLEAN_ENV; declare -f init); init $host"
        ) >"$LAB/$host/boot.log" 2>&1 </dev/null &
        SUPERVISOR[$host]=$!
    done
    for host; do await 120 on $host systemctl is-active multi-user.target; done
}

power_off() {
    local host
    for host; do on $host systemd-run --quiet --no-block systemctl poweroff; done
    for host; do
        # The kernel ends the namespace with a signal.
        wait "${SUPERVISOR[$host]}" 2>/dev/null || true
        rm "$LAB/$host/pid"
        await 30 remove_cgroup "$CGROUP/$host"
    done
}

# on HOST COMMAND...
on() (
    echo 0 >"$CGROUP/$1/init.scope/cgroup.procs" && pid=$(<"$LAB/$1/pid") &&
        exec nsenter --target "$pid" --mount --uts --ipc --net --pid --cgroup --wdns=/root "${CLEAN_ENV[@]}" "${@:2}"
)

# shell HOST SCRIPT
shell() {
    on "$1" timeout 900 bash -euo pipefail -c 'trap "echo \"failed: \$BASH_COMMAND\" >&2" ERR; '"$2"
}

# copy FROM TO PATH...: copies files between hosts, with their owners and modes.
copy() {
    on "$1" tar --create --absolute-names "${@:3}" | on "$2" tar --extract --absolute-names
}

print_stack() {
    local depth=0
    while caller $depth; do depth=$((depth + 1)); done | sed 's/^/failed at line /'
}

print_logs() {
    local host
    for host in "${HOSTS[@]}"; do
        echo "== logs of host $host"
        tail -n 5 "$LAB/$host/boot.log" || true
        on $host sh -c 'journalctl --no-pager --lines 20; tail -n 15 /var/log/ceph/ceph-mon.*.log' || true
    done
    ceph --connect-timeout 10 health detail || true
}

keep_hosts() {
    [ -n "${KEEP:-}" ] || return 0
    echo "the hosts keep running until Ctrl-C; enter one with: nsenter --all --target \$(head -n 1 $CGROUP/a/init.scope/cgroup.procs)"
    sleep infinity
}

remove_cgroup() {
    [ ! -d "$1" ] || find "$1" -depth -type d -exec rmdir {} +
}

remove_lab() {
    await 60 remove_cgroup "$CGROUP"
    rm -rf "$LAB"
}

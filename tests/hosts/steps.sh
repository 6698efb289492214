# The code blocks of the docs, and steps that several scenarios share.

step() {
    echo "== $SECONDS s: $*"
}

# Prints the block that is marked `run=NAME`, without its lines that only set example values, such as NAME=a.
block() {
    sed -n "/^ *\`\`\`[a-z]* run=$1\$/,/^ *\`\`\`\$/p" docs/internals/testing.md docs/guides/*.md | sed -E '/^ *(```|[A-Z]+=)/d; s/^ +//' | grep .
}

# run NAME HOST [VARIABLE=VALUE...]: runs a block on a host. $NAME is that host's monitor.
run() {
    local commands
    commands=$(block "$1")
    step "$1 on $2"
    shell "$2" "NAME=$2 ${*:3}"$'\n'"$commands"
}

# refused HOST TEXT COMMAND...
refused() {
    local output
    step "${*:3} on $1"
    ! output=$(on $1 "${@:3}" 2>&1) || fail "it has succeeded: $output"
    echo "$output"
    [[ $output = *"$2"* ]] || fail "it does not say: $2"
}

configure() {
    on "$1" sh -c 'cat >>/etc/ceph/ceph.conf'
}

ceph() {
    on a timeout 120 ceph "$@"
}

# holds TEST COMMAND...: tests the output of a `ceph` command with jq.
holds() {
    ceph "${@:2}" --format json | on a jq --exit-status "$1" >/dev/null || fail "ceph ${*:2}: not $1"
}

# The names of all monitors, such as a,b,c.
await_quorum() {
    await 120 holds ".quorum_names | sort | join(\",\") == \"$1\"" quorum_status
}

# runs HOST UNIT PROGRAM
runs() {
    local program
    program=$(shell $1 "readlink /proc/\$(systemctl show --property MainPID --value $2)/exe")
    [ "$program" = /usr/bin/$3 ] || fail "$2 runs $program instead of $3"
}

# Ceph's units allow few starts in 30 minutes, and the scenarios do the work of days.
forget_starts() {
    local host
    for host in "${HOSTS[@]}"; do on $host systemctl reset-failed; done
}

install_package() {
    local host state='sha256sum /usr/bin/ceph-mon /lib/systemd/system/ceph-mon@.service; find /etc/systemd; pidof ceph-mon || true' before
    for host in "${HOSTS[@]}"; do
        before=$(shell $host "$state")
        on $host dpkg --install /shared/moncluster.deb
        [ "$(shell $host "$state")" = "$before" ]
    done
}

# Replaces the ceph-mon of every host.
take_over() {
    local host
    for host in "${HOSTS[@]}"; do
        runs $host ceph-mon@$host ceph-mon
        run check-takeover $host
    done
    run rehearse a
    await_quorum a,b,c
    for host in "${HOSTS[@]}"; do
        run takeover $host
        await_quorum a,b,c
        runs $host ceph-mon@$host mon
    done
}

# Restarts one monitor at a time. The argument is the name of their unit.
restart_monitors() {
    local host
    forget_starts
    for host in "${HOSTS[@]}"; do
        run restart $host UNIT=$1
        await_quorum a,b,c
    done
}

# raise_release NAME UNIT
raise_release() {
    local host
    run releases a
    for host in "${HOSTS[@]}"; do block raise | sed "s/reef/$1/" | configure $host; done
    restart_monitors $2
    for host in "${HOSTS[@]}"; do await 60 on $host grep -x $1 /var/lib/ceph/mon/ceph-$host/min_mon_release; done
}

# data write STAGE, or data verify STAGE...
data() {
    step "$*"
    on c timeout 300 python3 /shared/data.py "$@"
}

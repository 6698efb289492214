# `mon takeover` and `mon rollback` under checked I/O, with an administrator's slips.
. "$HERE/upgrade.sh"

prepare() {
    LOWER=$ROOT
    add_systemd upgrade dnsmasq-base
}

main() {
    local writer
    boot "${HOSTS[@]}"
    create_with_ceph_mon
    data write before
    # As on Proxmox, where the user ceph cannot read it.
    shell b 'chown root:www-data /etc/ceph/ceph.conf; chmod 640 /etc/ceph/ceph.conf'
    on a python3 - switch <"$HERE/stall.py" &
    writer=$!
    await 60 test -e "$LAB/shared/writing"
    refusals
    failures
    all_at_once takeover mon
    refused a "Run 'mon rollback' first" dpkg --remove moncluster
    cut_between_peons rollback
    interrupted rollback a ceph-mon@a mon
    data write between
    shell c 'systemctl disable --now ceph-mon@c; systemctl enable --now moncluster@c'
    await_quorum a,b,c
    interrupted rollback c moncluster@c mon
    all_at_once rollback ceph-mon
    shell c 'systemctl is-enabled ceph-mon@c; ! systemctl is-enabled moncluster@c'
    on c mkdir /etc/systemd/system/ceph-mon@c.service.d
    shell c 'printf "[Service]\n ExecStart =\n ExecStart = /usr/bin/mon ceph-mon -f -i c\n" >/etc/systemd/system/ceph-mon@c.service.d/own.conf'
    refused c own.conf dpkg --remove moncluster
    on c rm /etc/systemd/system/ceph-mon@c.service.d/own.conf
    on c dpkg --remove moncluster
    rm "$LAB/shared/writing"
    wait $writer
    data verify before between
}

refusals() {
    local pid
    pid=$(on b pidof ceph-mon)
    on b dpkg --extract /shared/moncluster.deb /root/unpacked
    refused b "install the package moncluster" unpacked/usr/bin/mon takeover
    install_package
    refused b "mon.a is not on this host" mon takeover --id a
    run takeover-dry b
    on c systemctl stop ceph-mon@c
    refused b "cannot spare mon.b while mon.c is out" mon takeover
    refused c "cephadm manages the monitors" env CONTAINER_IMAGE=ceph mon takeover
    on c systemctl start ceph-mon@c
    await_quorum a,b,c
    [ "$(shell b 'mon takeover | true || echo ${PIPESTATUS[0]}')" = 1 ]
    cut_between_peons takeover
    [ "$(on b pidof ceph-mon)" = "$pid" ]
}

# cut_between_peons COMMAND: the leader holds the quorum together.
cut_between_peons() {
    local leader peons address
    leader=$(ceph quorum_status | grep -oP '"quorum_leader_name": ?"\K.')
    peons=(${HOSTS[@]/$leader/})
    address=$(ceph mon dump | grep -oP "v2:\K[0-9.]+(?=.* mon.${peons[1]}$)")
    step "a cut between ${peons[*]}"
    on ${peons[0]} ip route add blackhole $address
    await 90 shell $leader "(mon $1 --dry-run 2>&1 || true) | grep 'do not reach each other'"
    on ${peons[0]} ip route del blackhole $address
    await 120 on $leader mon $1 --dry-run
}

failures() {
    # Only systemd's start of moncluster fails.
    shell b 'mkdir /etc/systemd/system/ceph-mon@b.service.d
        printf "[Service]\nInaccessiblePaths=/usr/bin/mon\n" >/etc/systemd/system/ceph-mon@b.service.d/broken.conf'
    refused b "mon.b runs ceph-mon again" mon takeover
    runs b ceph-mon@b ceph-mon
    on b systemctl stop ceph-mon@b
    refused b "mon.b is stopped, as before" mon takeover --id b
    shell b '! systemctl is-active ceph-mon@b'
    shell b 'rm /etc/systemd/system/ceph-mon@b.service.d/broken.conf; systemctl daemon-reload; systemctl reset-failed; systemctl start ceph-mon@b'
    await_quorum a,b,c

    step "SIGKILL during the rehearsal"
    shell b 'mon takeover >progress & until grep -q rehearsing progress; do kill -0 $!; sleep 0.02; done; kill -KILL $!'
    await 30 runs b ceph-mon@b ceph-mon
    await_quorum a,b,c
    await 30 shell b '! ls -d /var/tmp/mon-rehearsal-*'
    shell b '! ls -d /var/lib/ceph/mon/ceph-b/before-*'
    interrupted takeover b ceph-mon@b ceph-mon
}

# interrupted COMMAND HOST UNIT PROGRAM: the connection drops when the new program has started.
interrupted() {
    local claim
    step "SIGHUP at the end of a $1"
    shell $2 "rm -f progress; mon $1 >progress & until grep -qs '^mon.$2 is' progress; do kill -0 \$!; sleep 0.02; done; kill -HUP \$!"
    await 60 runs $2 $3 $4
    on $2 systemctl is-enabled $3
    await_quorum a,b,c
    # That saves the next command the wait for its expiry.
    for claim in $(ceph config-key ls | grep -o 'mon-switch/[^"]*'); do ceph config-key rm $claim; done
}

# all_at_once COMMAND PROGRAM
all_at_once() {
    local host job jobs=()
    rm -f "$LAB/progress"
    for host in "${HOSTS[@]}"; do
        run $1 $host | sed --unbuffered "s/^/$host: /" | tee --append "$LAB/progress" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait $job; done
    # No host stops its monitor before the previous one is back.
    [ "$(grep -E ': (stopping|starting|mon.. is (leader|peon))' "$LAB/progress" | cut -c 1 | uniq | wc -l)" = 3 ]
    [ $1 = rollback ] || [ "$(grep -c 'checked: the way back' "$LAB/progress")" = 3 ]
    for host in "${HOSTS[@]}"; do runs $host ceph-mon@$host $2; done
    run $1 a | grep 'All monitors run'
}

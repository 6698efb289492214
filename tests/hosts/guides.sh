# Creates a cluster with the package, and follows every host guide that needs no OSD.

prepare() {
    LOWER=$ROOT
    add_systemd
}

main() {
    local host
    boot "${HOSTS[@]}"
    create
    operate
    take_over_and_back
    # The rotation changes the key of `mon.`, which the restore must keep for a new monitor.
    upgrade
    back_up_and_restore
    recover
    move

    # The moved monitors run under moncluster's own unit.
    shell a '! dpkg --purge moncluster'
    await_quorum a2,b2,c2
    [ "$(ceph config-key get installed)" = yes ]
    shell a 'systemctl disable --now moncluster@a2; dpkg --purge moncluster; [ ! -e /usr/bin/mon ]; ls -d /var/lib/ceph/mon/*/store.db'
}

create() {
    local host
    install_package
    on a grep -q check-takeover /usr/share/bash-completion/completions/mon
    on a grep -q '^.TH mon 1' /usr/share/man/man1/mon.1
    on a dpkg-query --show --showformat '${Recommends}' moncluster | grep psmisc | grep iproute2
    on a dpkg --listfiles moncluster | grep -x /usr/share/doc/moncluster/docs/guides/cephadm.md
    run configure a
    for host in b c; do copy a $host /etc/ceph; done
    for host in c b a; do run create $host; done
    await_quorum a,b,c
    for host in "${HOSTS[@]}"; do run check $host; done
    on a mon kv put installed yes
    shell b 'mkdir -p target/demo; ln -s /usr/bin/mon target/demo/mon'
    run dev b
}

operate() {
    block listen | configure a
    run page-token a UNIT=moncluster
    await_quorum a,b,c
    [ "$(run page-url a | tail -n 1)" = http://127.0.0.1:7480/ui ]
    run scrape a
    shell a 'curl -fsS http://127.0.0.1:7480/ui | grep -i "<title>"
        runuser -u nobody -- curl -fsS -o /dev/null -H "Authorization: Bearer $(</etc/moncluster/read.token)" http://127.0.0.1:7480/v1/overview'

    step "logrotate, reload, ceph.target"
    shell a 'logrotate --force /etc/logrotate.d/ceph*; systemctl reload moncluster@a'
    await 30 shell a 'readlink /proc/$(systemctl show --property MainPID --value moncluster@a)/fd/* | grep -x /var/log/ceph/ceph-mon.a.log'
    on c systemctl stop ceph.target
    await 30 shell c '[ $(systemctl show --property ActiveState --value moncluster@c) = inactive ]'
    on c systemctl start ceph.target
    await_quorum a,b,c
    crash b moncluster@b ABRT
    crash c moncluster@c SEGV
}

# crash HOST UNIT SIGNAL: the monitor leaves one report, and systemd restarts it.
crash() {
    step "SIG$3 for $2"
    # Rust's runtime survives the first SIGSEGV that no fault has caused.
    shell $1 "rm -rf /var/lib/ceph/crash/20*; pid=\$(systemctl show --property MainPID --value $2)
        while kill -$3 \$pid 2>/dev/null && [ $3 = SEGV ]; do sleep 0.1; done"
    await 30 shell $1 "grep 'caught signal SIG$3' /var/lib/ceph/crash/*/meta"
    await 60 shell $1 "[ \$(systemctl show --property NRestarts --value $2) = 1 ]"
    await_quorum a,b,c
    [ "$(shell $1 'stat -c %U $(grep -l moncluster_version /var/lib/ceph/crash/*/meta)')" = ceph ]
}

take_over_and_back() {
    local host
    for host in "${HOSTS[@]}"; do shell $host "systemctl stop moncluster@$host; sed -i '/^mon release/d' /etc/ceph/ceph.conf"; done
    for host in "${HOSTS[@]}"; do on $host systemctl start ceph-mon@$host; done
    await_quorum a,b,c
    take_over
    crash c ceph-mon@c SEGV
    for host in "${HOSTS[@]}"; do
        run rollback $host
        await_quorum a,b,c
        runs $host ceph-mon@$host ceph-mon
    done
    [ "$(ceph config-key get installed)" = yes ]
    holds ".min_mon_release == $RELEASE" mon dump
    on a test ! -e /run/ceph/ceph-mon.a.http
    for host in "${HOSTS[@]}"; do shell $host "systemctl disable --now ceph-mon@$host; systemctl enable --now moncluster@$host"; done
    await_quorum a,b,c
}

# Ceph 19 is the first release with the feature that the rotation of the key needs.
upgrade() {
    [ $RELEASE -ge 18 ] || raise_release reef moncluster
    [ $RELEASE -ge 19 ] || raise_release squid moncluster
    run aes256k a
    run rotate a
    on a grep -q '^\[mon\.\]' mon.keyring
    restart_monitors moncluster
}

back_up_and_restore() {
    local host backup key
    run backup a
    backup=$(shell a 'echo /srv/backups/*.backup')
    run verify a BACKUP=$backup
    run rehearse-backup a BACKUP=$backup
    key=$(ceph auth get-key mon.)
    for host in "${HOSTS[@]}"; do shell $host "systemctl stop moncluster@$host; rm -r /var/lib/ceph/mon/*"; done
    for host in b c; do copy a $host $backup /etc/moncluster/backup.key; done
    for host in "${HOSTS[@]}"; do
        block schedule | configure $host
        run restore $host BACKUP=$backup UNIT=moncluster
    done
    await_quorum a,b,c
    [ "$(ceph auth get-key mon.)" = "${key:?}" ]
    ceph osd restore resume --yes-i-really-mean-it
    for host in b c; do await 60 shell $host "mon backup verify /var/backups/ceph/mon/*/*.backup --backup-key-file /etc/moncluster/backup.key"; done
}

# Two stores are lost, and the WAL of the third is truncated.
recover() {
    local host
    forget_starts
    for host in b c; do shell $host "systemctl stop moncluster@$host; rm -r /var/lib/ceph/mon/*"; done
    run shrink a SURVIVORS=a UNIT=moncluster
    await_quorum a
    on a mon kv put lost yes
    shell a 'systemctl kill --signal KILL moncluster@a; systemctl stop moncluster@a; truncate --size 100 /var/lib/ceph/mon/ceph-a/store.db/*.log
        systemctl start moncluster@a'
    await 30 shell a 'systemctl is-failed moncluster@a && [ $(systemctl show --property ExecMainStatus --value moncluster@a) = 22 ]'
    run salvage a UNIT=moncluster
    on a systemctl start moncluster@a
    await_quorum a
    ceph osd restore resume --yes-i-really-mean-it
    run add b UNIT=moncluster
    await_quorum a,b
    run add c "UNIT=moncluster; umask 027"
    await_quorum a,b,c
}

# All monitors move to 10.0.0.1x, while a client keeps its session.
move() {
    local host names=a,b,c
    on a systemd-run --unit watch ceph -w
    await 60 shell a 'journalctl --unit watch | grep health:'
    for host in "${HOSTS[@]}"; do
        on $host ip address add ${IP[$host]/.0.0./.0.0.1}/24 dev eth0
        on $host sed -i '/^mon host/s/$/, 10.0.0.11, 10.0.0.12, 10.0.0.13/' /etc/ceph/ceph.conf
    done
    for host in "${HOSTS[@]}"; do
        run move $host NEW=${host}2 IP=${IP[$host]/.0.0./.0.0.1} UNIT=moncluster
        names=${names/$host/${host}2}
        await_quorum $names
    done
    for host in "${HOSTS[@]}"; do on $host sed -i 's/^mon host.*/mon host = 10.0.0.11, 10.0.0.12, 10.0.0.13/' /etc/ceph/ceph.conf; done
    run retire a | grep client.admin
    on a mon clients --address 10.0.0.1 | grep '^0 session'
    ceph log moved
    await 60 shell a 'journalctl --unit watch | grep moved'
    run doctor b
    on a systemctl stop watch
}

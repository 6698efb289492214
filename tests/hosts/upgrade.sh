# A cluster of ceph-mon with OSDs and CephFS is taken over at Ceph 18. It must survive the upgrade of its packages to 20, a reboot
# of all hosts without DNS, and the loss of all monitor stores.
PACKAGES='ceph-mon ceph-mgr ceph-osd ceph-mds ceph-common python3-rados python3-cephfs'
STAGES=()

prepare() {
    LOWER=$ROOT
    add_systemd upgrade dnsmasq-base
    add_layer downloads "echo '$(<"$CACHE/stock/20/etc/apt/sources.list")' >>/etc/apt/sources.list
        apt-get update; $APT_INSTALL --download-only $PACKAGES"
}

main() {
    boot "${HOSTS[@]}"
    create_with_ceph_mon
    check_data created
    install_package
    take_over
    schedule_backups
    check_data taken-over
    upgrade_packages
    check_data upgraded
    reboot_without_dns
    check_data rebooted
    lose_all_stores
    check_data restored
}

# Adds a stage of data, and verifies all stages in a healthy cluster.
check_data() {
    STAGES+=($1)
    data write $1
    await 180 holds '.osdmap.num_up_osds == 3 and (.pgmap.pgs_by_state | map(.state_name) == ["active+clean"])' status
    data verify "${STAGES[@]}"
}

# As in Ceph's manual deployment guide. The monitors have DNS names.
create_with_ceph_mon() {
    local host id=0
    shell a 'ip address add 10.0.0.53/24 dev eth0
        systemd-run dnsmasq --keep-in-foreground --no-resolv --no-hosts --local=/test/ \
            --host-record=a.ceph.test,10.0.0.1 --host-record=b.ceph.test,10.0.0.2 --host-record=c.ceph.test,10.0.0.3'
    await 30 on b getent hosts a.ceph.test
    configure a <<END
[global]
fsid = $(</proc/sys/kernel/random/uuid)
mon host = a.ceph.test, b.ceph.test, c.ceph.test
public network = 10.0.0.0/24
osd pool default pg autoscale mode = off
osd pool default pg num = 2
[osd]
bluestore block size = 2G
osd op queue = wpq
END
    shell a "admin=/etc/ceph/ceph.client.admin.keyring
        ceph-authtool --create-keyring \$admin --gen-key --name client.admin --cap mon 'allow *' --cap mgr 'allow *' --cap osd 'allow *' --cap mds 'allow *'
        ceph-authtool --create-keyring /shared/keyring --gen-key --name mon. --cap mon 'allow *' --import-keyring \$admin
        monmaptool --create --fsid \$(ceph-conf fsid) --addv a [v2:10.0.0.1:3300,v1:10.0.0.1:6789] \
            --addv b [v2:10.0.0.2:3300,v1:10.0.0.2:6789] --addv c [v2:10.0.0.3:3300,v1:10.0.0.3:6789] /shared/monmap
        chown ceph: /shared/keyring"
    for host in b c; do copy a $host /etc/ceph; done
    for host in "${HOSTS[@]}"; do
        shell $host "ceph-mon --mkfs --id $host --monmap /shared/monmap --keyring /shared/keyring --setuser ceph --setgroup ceph
            systemctl enable --now ceph-mon@$host"
    done
    await_quorum a,b,c
    add_daemon a mgr a "mon 'allow profile mgr' osd 'allow *' mds 'allow *'"
    for host in "${HOSTS[@]}"; do
        add_daemon $host osd $id "mon 'allow profile osd' mgr 'allow profile osd' osd 'allow *'"
        id=$((id + 1))
    done
    for host in b c; do add_daemon $host mds $host "mon 'allow profile mds' mgr 'allow profile mds' osd 'allow *' mds 'allow *'"; done
    ceph osd pool create metadata
    ceph osd pool create files
    ceph fs new volume metadata files
    await_ranks 1
}

# add_daemon HOST TYPE ID CAPS
add_daemon() {
    shell $1 "data=/var/lib/ceph/$2/ceph-$3 uuid=\$(</proc/sys/kernel/random/uuid)
        mkdir -p \$data
        [ $2 != osd ] || ceph osd new \$uuid $3
        ceph auth get-or-create $2.$3 $4 >\$data/keyring
        chown -R ceph: \$data
        [ $2 != osd ] || ceph-osd --id $3 --mkfs --osd-uuid \$uuid --setuser ceph --setgroup ceph
        systemctl enable --now ceph-$2@$3"
}

await_ranks() {
    await 180 holds "[.filesystems[0].mdsmap.info[].state] == [range($1) | \"up:active\"]" fs dump
}

schedule_backups() {
    local host
    run backup a
    for host in b c; do copy a $host /etc/moncluster/backup.key; done
    for host in "${HOSTS[@]}"; do block schedule | configure $host; done
    restart_monitors ceph-mon
}

upgrade_packages() {
    local host
    forget_starts
    for host in "${HOSTS[@]}"; do
        step "the packages of Ceph 20 on $host"
        shell $host "DEBIAN_FRONTEND=noninteractive $APT_INSTALL --no-download $PACKAGES >apt.log 2>&1 || { tail apt.log; false; }
            ceph-mon --version | grep 'version 20'
            systemctl restart ceph-mon.target"
        await_quorum a,b,c
        runs $host ceph-mon@$host mon
    done
    # New packages alone never raise the release.
    holds '.min_mon_release == 18' mon dump
    raise_release tentacle ceph-mon
    for host in "${HOSTS[@]}"; do on $host systemctl restart ceph-{mgr,osd,mds}.target; done
    await 180 holds '.overall | keys | all(startswith("ceph version 20"))' versions
    await 120 holds '.checks.OSD_UPGRADE_FINISHED' health
    run require-release a RELEASE=tentacle
    await_ranks 1
}

reboot_without_dns() {
    local host
    step "reboot without DNS"
    # Ceph's other daemons and its clients cannot start with names that do not resolve.
    for host in "${HOSTS[@]}"; do printf '[%s]\nmon host = 10.0.0.1, 10.0.0.2, 10.0.0.3\n' client mgr osd mds | configure $host; done
    on a ip address delete 10.0.0.53/24 dev eth0
    power_off "${HOSTS[@]}"
    boot "${HOSTS[@]}"
    await_quorum a,b,c
    for host in "${HOSTS[@]}"; do
        runs $host ceph-mon@$host mon
        shell $host "[ \$(systemctl show --property NRestarts --value ceph-mon@$host) = 0 ]; grep -q 'a.ceph.test.*ignored' /var/log/ceph/ceph-mon.$host.log"
    done
    await_ranks 1
}

# The backup lacks a pool and an MDS rank.
lose_all_stores() {
    local host backup previous=a
    ceph config-key set before-backup yes
    backup=$(shell a 'mon backup -o json | jq -r .path')
    on a install -D -m 600 $backup /shared/backups/last.backup
    ceph fs set volume max_mds 2
    await_ranks 2
    check_data after-backup
    step "all stores are lost"
    for host in "${HOSTS[@]}"; do on $host systemctl stop ceph-mon@$host; done
    for host in "${HOSTS[@]}"; do shell $host 'systemctl stop "ceph-mds@*" "ceph-mgr@*" "ceph-osd@*"; rm -r /var/lib/ceph/mon/*'; done
    for host in "${HOSTS[@]}"; do run restore $host BACKUP=/shared/backups/last.backup UNIT=ceph-mon; done
    await_quorum a,b,c
    holds .checks.OSDMAP_RESTORE_PAUSED health
    for host in "${HOSTS[@]}"; do
        [ $host = a ] || copy $previous $host /tmp/maps
        run restore-maps $host
        previous=$host
    done
    for host in "${HOSTS[@]}"; do on $host systemctl start --all 'ceph-osd@*'; done
    await 120 holds '.paused | not' osd restore status
    for host in "${HOSTS[@]}"; do on $host systemctl start --all 'ceph-mgr@*' 'ceph-mds@*'; done
    holds .checks.FS_RESTORE_PAUSED health
    run resume-fs a FS=volume POOL=metadata
    ceph fs set volume max_mds 2
    await_ranks 2
    [ "$(ceph config-key get before-backup)" = yes ]
    holds '.min_mon_release == 20' mon dump
    await 60 holds '.checks | keys | all(test("^AUTH_INSECURE|^MON_DISK|STANDBY"))' health
}

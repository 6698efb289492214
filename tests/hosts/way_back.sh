# One monitor whose takeover or rollback meets a full disk, a program that does not start, or the removal of a package.
HOSTS=(a)
DATA=/var/lib/ceph/mon/ceph-a
UNITS=/etc/systemd/system
INSIST=--yes-i-really-mean-it

prepare() {
    LOWER=$ROOT
    add_systemd
}

main() {
    boot a
    create
    install_package
    low_disk
    failed_takeovers
    on a mon takeover $INSIST | grep 'Keep the package ceph-mon'
    on a test -d $DATA/before-takeover/store.db
    refused a "Run 'mon rollback' first" apt-get remove --yes ceph-mon
    refused a "moncluster depends on ceph-mon" dpkg --remove ceph-mon
    runs a ceph-mon@a mon
    short_leases
    broken_moncluster
    removed_monitor
}

create() {
    shell a "mount -t tmpfs -o size=1G,uid=ceph tmpfs /var/lib/ceph/mon
        printf '%s\n' '[global]' 'fsid = $(</proc/sys/kernel/random/uuid)' 'mon host = 10.0.0.1' 'auth '{cluster,service,client}' required = none' \
            '[mon]' 'admin socket = /run/ceph/\$name.\$pid.asok' >/etc/ceph/ceph.conf
        monmaptool --create --fsid \$(ceph-conf fsid) --addv a [v2:10.0.0.1:3300,v1:10.0.0.1:6789] /shared/monmap
        ceph-mon --mkfs --id a --monmap /shared/monmap --setuser ceph --setgroup ceph
        systemctl enable --now ceph-mon@a"
    await_quorum a
    ceph osd pool create data 1
}

# leave_free PER_MILLE
leave_free() {
    shell a "cd /var/lib/ceph/mon; rm -f filler; read -r total free < <(df --block-size=1 --output=size,avail . | tail -n 1)
        fallocate --length \$((free - total * $1 / 1000)) filler"
}

# hide PROGRAM...: only systemd's starts of these programs fail.
hide() {
    shell a "mkdir -p $UNITS/ceph-mon@.service.d
        printf '[Service]\nInaccessiblePaths=%s\n' '$*' >$UNITS/ceph-mon@.service.d/broken.conf; systemctl daemon-reload"
}

low_disk() {
    local pid
    pid=$(on a pidof ceph-mon)
    leave_free 65
    refused a "MiB of copies" env TMPDIR=/var/lib/ceph/mon mon takeover --dry-run $INSIST
    refused a "MiB of copies" env TMPDIR=/var/lib/ceph/mon mon takeover $INSIST
    leave_free 40
    refused a mon_data_avail_crit mon takeover --skip-rehearsal $INSIST
    on a rm /var/lib/ceph/mon/filler
    [ "$(on a pidof ceph-mon)" = "$pid" ]
}

failed_takeovers() {
    local state="find $UNITS /var/tmp/mon-* $DATA/before-* 2>/dev/null | sort || true" before
    hide /usr/bin/mon
    before=$(shell a "$state")
    refused a "mon.a runs ceph-mon again" mon takeover $INSIST
    [ "$(shell a "$state")" = "$before" ]
    hide
}

short_leases() {
    local lease='.pools[0].options.read_lease_interval'
    ceph config set mon mon_host_failure_timeout 5
    await 60 holds "$lease > 0" osd dump
    on a mon rollback $INSIST | grep "removed the short read lease of pool 'data'"
    holds "$lease == null" osd dump
    on a mon takeover --skip-rehearsal $INSIST
    await 60 holds "$lease > 0" osd dump
}

broken_moncluster() {
    printf 'mon learner = perhaps\n' | configure a
    hide /usr/bin/ceph-mon
    shell a 'systemctl reset-failed; systemctl restart ceph-mon@a; mount -t tmpfs -o ro tmpfs /var/tmp'
    refused a "not checked whether the cluster has learners" mon rollback --keyring /nonexistent --conf /nonexistent
    on a mv $DATA/store.db/CURRENT /shared
    refused a "is damaged" mon rollback --conf /nonexistent
    on a mv /shared/CURRENT $DATA/store.db
    refused a "the unit keeps ceph-mon" mon rollback --conf /nonexistent $INSIST
    on a test ! -e $UNITS/ceph-mon@a.service.d
    hide
    shell a "mkdir $UNITS/ceph-mon@a.service.d; ln -s /usr/share/moncluster/ceph-mon.conf $UNITS/ceph-mon@a.service.d/moncluster.conf
        systemctl daemon-reload; systemctl reset-failed; systemctl restart ceph-mon@a"
    on a mon rollback $INSIST | grep 'keep their short read leases'
    runs a ceph-mon@a ceph-mon
    await_quorum a
    on a mon rollback | grep 'removed the short read lease'
    shell a "umount /var/tmp; sed -i '/mon learner/d' /etc/ceph/ceph.conf"
}

removed_monitor() {
    on a mon takeover --skip-rehearsal $INSIST
    printf '[mon.b]\npublic addr = 10.0.0.1:3301\n' | configure a
    shell a 'ceph mon getmap -o /shared/monmap; ceph-mon --mkfs --id b --monmap /shared/monmap --setuser ceph --setgroup ceph
        mkdir '$UNITS'/ceph-mon@b.service.d; cp -a '$UNITS'/ceph-mon@{a,b}.service.d/moncluster.conf
        systemctl daemon-reload; systemctl start ceph-mon@b'
    await_quorum a,b
    ceph mon remove b
    await 60 shell a '[ $(systemctl show --property ActiveState --value ceph-mon@b) = inactive ]'
}

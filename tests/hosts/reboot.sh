# The host of the active MDS is shut down by systemd, with default options. That MDS uses the monitor beside it.
. "$HERE/upgrade.sh"

TUNED='osd_heartbeat_grace=5 osd_heartbeat_interval=1 mon_lease=2 mon_election_timeout=2 mon_tick_interval=1 mon_client_ping_interval=1
    mon_client_ping_timeout=3 mon_client_hunt_interval=1 mds_beacon_interval=1 mds_beacon_grace=5 mds_beacon_mon_down_grace=0'

prepare() {
    LOWER=$ROOT
    add_systemd upgrade dnsmasq-base
}

main() {
    local host round
    boot "${HOSTS[@]}"
    create_with_ceph_mon
    install_package
    take_over
    for host in b c; do
        printf '[mds]\nmon host override = %s\n' ${IP[$host]} | configure $host
        on $host systemctl restart ceph-mds@$host
    done
    printf '[client]\nmon host override = %s\n' ${IP[a]} | configure a
    for round in 1 2 3 4 5; do reboot_active_mds $round; done
    # The monitors log this when an MDS has left without its last beacon.
    holds 'all(.message | contains("Replacing daemon") | not)' log last 10000 info

    on a sed -i '$d' /etc/ceph/ceph.conf
    for host in "${HOSTS[@]}"; do on $host mon rollback --skip-rehearsal; done
    printf 'mon host override = %s\n' ${IP[a]} | configure a
    for host in b c; do on $host systemctl restart ceph-mds@$host; done
    step "ceph-mon"
    reboot_active_mds default
    step "ceph-mon, tuned to about 5 s"
    for host in "${HOSTS[@]}"; do
        printf '%s\n' '[global]' $TUNED | configure $host
        shell $host "systemctl reset-failed; systemctl try-restart 'ceph-mon@*' 'ceph-osd@*' 'ceph-mgr@*'"
        await_quorum a,b,c
    done
    for host in b c; do on $host systemctl restart ceph-mds@$host; done
    reboot_active_mds tuned
}

reboot_active_mds() {
    local host writer
    await 180 holds '.fsmap."up:standby" == 1 and .osdmap.num_up_osds == 3 and (.pgmap.pgs_by_state | map(.state_name) == ["active+clean"])' status
    await_ranks 1
    host=$(ceph fs dump --format json | on a jq --raw-output '.filesystems[0].mdsmap.info[].name')
    on a timeout 300 python3 - $1 <"$HERE/stall.py" &
    writer=$!
    await 60 test -e "$LAB/shared/writing"
    power_off $host
    rm "$LAB/shared/writing"
    wait $writer
    boot $host
    await_quorum a,b,c
}

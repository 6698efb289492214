# The host of the active MDS is shut down by systemd, with default options. That MDS uses the monitor beside it.
. "$HERE/upgrade.sh"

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

# A cluster of cephadm with podman changes to the drop-in image, is backed up and restored, loses its quorum, and returns to Ceph's image.
# Debian's Ceph stands in for the official image. Each host has a registry on its loopback, with shared files.
FSID=11111111-2222-3333-4444-555555555555
STOCK=registry.example/ceph:v20.2.4
DROP_IN=registry.example/ceph-moncluster:v20.2.4

prepare() {
    LOWER=$ROOT
    # The default start method of Python 3.14 does not work inside ceph-mgr.
    add_layer image "$APT_INSTALL cephadm ceph-mgr-cephadm ceph-volume openssh-client python3-routes; apt-get clean
        sed -i '1i import multiprocessing; multiprocessing.set_start_method(\"fork\", force=True)' /usr/share/ceph/mgr/cephadm/__init__.py"
    pack_image
    add_systemd podman 'podman crun catatonit skopeo docker-registry openssh-server lvm2'
    dpkg-deb --extract "$DEB" "$LAB/package"
    "$XTASK" image --from "$LAB/shared/stock.tar" --mon "$LAB/package/usr/bin/mon" --profile dev --out "$LAB/shared/drop-in.tar"
}

# Writes $LOWER as an OCI archive.
pack_image() {
    local oci=$LAB/oci files config
    mkdir -p "$oci/blobs/sha256" "$LAB/image"
    files=$(unshare --mount sh -ec 'mount -t overlay overlay -o "lowerdir=$1" "$0"; tar -C "$0" --create --numeric-owner --exclude="./dev/*" \
        --exclude="./tmp/*" --exclude="./var/lib/apt/lists/*" --exclude="./usr/share/doc/*" --exclude="./usr/share/locale/*" .' "$LAB/image" "$LOWER" |
        blob layer.v1.tar)
    config=$(blob config.v1+json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "created": "$(date --utc +%FT%TZ)",
 "config": {"Env": ["PATH=/usr/sbin:/usr/bin"], "Labels": {"ceph": "True"}},
 "rootfs": {"type": "layers", "diff_ids": ["$(grep -o 'sha256:[0-9a-f]*' <<<"$files")"]}}
END
    )
    echo "{\"schemaVersion\": 2, \"manifests\": [$(blob manifest.v1+json <<END
{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": $config, "layers": [$files]}
END
    )]}" >"$oci/index.json"
    echo '{"imageLayoutVersion": "1.0.0"}' >"$oci/oci-layout"
    tar -C "$oci" --create --remove-files --file "$LAB/shared/stock.tar" blobs index.json oci-layout
}

# Stores its input as a blob of a media type, and prints the descriptor.
blob() {
    local new sum
    new=$(mktemp -p "$LAB")
    sum=$(tee "$new" | sha256sum | cut -c-64)
    echo "{\"mediaType\": \"application/vnd.oci.image.$1\", \"digest\": \"sha256:$sum\", \"size\": $(stat -c %s "$new")}"
    mv "$new" "$LAB/oci/blobs/sha256/$sum"
}

main() {
    start_hosts
    bootstrap
    data write created
    change_image
    data write changed
    back_up
    data write after-backup
    restore
    data verify created changed after-backup
    lose_quorum
    run cephadm-rollback a ORIGINAL=$STOCK
    await_upgrade 0
    data verify created changed after-backup
    [ "$(ceph config-key get before-backup)" = yes ]
}

start_hosts() {
    local host
    boot "${HOSTS[@]}"
    for host in "${HOSTS[@]}"; do
        on $host bash -e <<'END'
mkdir -p /etc/containers/registries.conf.d
printf '[[registry]]\nlocation = "registry.example"\ninsecure = true\n' >/etc/containers/registries.conf.d/lab.conf
printf 'version: 0.1\nlog: {level: error}\nstorage: {filesystem: {rootdirectory: /shared/registry}}\nhttp: {addr: "127.0.0.1:80"}\n' >registry.yml
systemctl stop docker-registry
systemd-run --quiet --setenv OTEL_TRACES_EXPORTER=none docker-registry serve /root/registry.yml
# The hosts have no cgroup controllers, and cannot raise limits. Even "no limit" needs the pids controller.
printf '[containers]\npids_limit = 0\ndefault_sysctls = []\nkeyring = false\ndefault_ulimits = ["nofile=16384:16384", "nproc=16384:16384"]\n' \
    >/etc/containers/containers.conf
echo 'env = ["PATH=/usr/sbin:/usr/bin", "MON_BACKUP_MIN_AVAIL=5"]' >>/etc/containers/containers.conf
printf '%s\n' '#!/bin/sh' 'for word; do shift; [ "$word" = --pids-limit=-1 ] || set -- "$@" "$word"; done' 'exec /usr/bin/podman "$@"' |
    install /dev/stdin /usr/local/bin/podman
# cephadm wants a time service, and sets sysctls for OSDs. All hosts share one clock and one kernel.
printf '[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/chrony.service
systemctl enable --now chrony ssh
ln -s /usr/bin/true /usr/local/sbin/sysctl
END
        await 30 on $host curl -f http://registry.example/v2/
    done
    step "images"
    shell a "skopeo copy --quiet --preserve-digests oci-archive:/shared/stock.tar docker://$STOCK
        skopeo copy --quiet --preserve-digests oci-archive:/shared/drop-in.tar docker://$DROP_IN
        rm /shared/*.tar"
    for host in "${HOSTS[@]}"; do on $host podman pull --quiet $STOCK $DROP_IN; done
}

bootstrap() {
    local host id
    step "bootstrap"
    printf '%s\n' '[global]' 'osd_pool_default_size = 2' 'osd_crush_chooseleaf_type = 0' 'osd_op_queue = wpq' \
        'osd_pool_default_pg_autoscale_mode = off' >"$LAB/shared/initial.conf"
    on a cephadm --image $STOCK bootstrap --fsid $FSID --mon-ip 10.0.0.1 --config /shared/initial.conf --skip-monitoring-stack \
        --skip-dashboard --skip-firewalld --orphan-initial-daemons
    for host in b c; do
        on a cat /etc/ceph/ceph.pub | shell $host 'mkdir -p .ssh; cat >>.ssh/authorized_keys'
        ceph orch host add $host ${IP[$host]} --labels _admin
    done
    ceph orch apply mon a,b,c
    ceph orch apply mgr a,b
    await 600 holds '(.quorum | length) == 3 and .mgrmap.num_standbys == 1' status
    # The hosts have no block devices, so the OSDs are files that cephadm adopts as "simple" OSDs.
    for id in 0 1; do
        shell a "uuid=\$(</proc/sys/kernel/random/uuid) data=/var/lib/ceph/osd/ceph-$id
            mkdir -p \$data /etc/ceph/osd
            ceph osd new \$uuid $id
            ceph auth get-or-create osd.$id mon 'allow profile osd' mgr 'allow profile osd' osd 'allow *' >\$data/keyring
            chown -R ceph: \$data
            ceph-osd --id $id --mkfs --osd-uuid \$uuid --bluestore-block-size 2G --setuser ceph --setgroup ceph
            echo {} >/etc/ceph/osd/$id-\$uuid.json
            cephadm --image \$(ceph config get osd container_image) adopt --style legacy --name osd.$id --skip-pull --skip-firewalld --force-start"
    done
    ceph orch ps --refresh
    await 300 holds 'map(select(.daemon_type == "osd" and .status == 1)) | length == 2' orch ps
}

change_image() {
    run cephadm-check a
    run cephadm-redeploy a NAME=c
    await_monclusters 1
    run cephadm-upgrade a
    await_upgrade 3
}

await_monclusters() {
    await 300 holds "map(select(.moncluster_version)) | length == $1" mon metadata
    await_quorum a,b,c
}

has_upgrade_ended() {
    ceph orch upgrade status | grep -E 'no upgrades|"in_progress": false|"is_paused": true'
}

# The argument is the number of monitors that must then run moncluster.
await_upgrade() {
    await 1200 has_upgrade_ended
    # cephadm also writes a rotated key to the label of the OSD's block device, unless the OSD has no old keyring.
    if ceph orch upgrade status | grep '"is_paused": true'; then
        # The manager reports its health checks a moment after the pause.
        await 60 shell a "ceph health detail | grep 'Failed to find lv path'"
        shell a "rm /var/lib/ceph/$FSID/osd.*/keyring"
        ceph orch upgrade resume
        await 900 has_upgrade_ended
    fi
    holds '.checks | keys | all(startswith("UPGRADE_") | not)' health
    await_monclusters $1
}

back_up() {
    local host
    shell a "curl -fsS \$(cat /var/run/ceph/$FSID/ceph-mon.a.http)/ui | grep -i '<title>'"
    for host in "${HOSTS[@]}"; do run cephadm-directory $host FSID=$FSID; done
    { ceph orch ls mon --export; block cephadm-spec; } | on a tee mon.yaml
    run cephadm-apply a
    for host in "${HOSTS[@]}"; do await 600 shell $host 'ls /var/backups/ceph/mon/*/*.backup && curl -fsS http://127.0.0.1:7480/readyz'; done
    await_quorum a,b,c
    shell a "curl -fsS http://127.0.0.1:7480/ui | grep -i '<title>'; curl -fsS http://127.0.0.1:7480/v1/overview | jq -e length"
    ceph config-key set before-backup yes
    [ "$(on a curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:7480/v1/kv/before-backup)" = 401 ]
    shell a "cephadm --image $DROP_IN shell --name mon.a -- mon backup --to /srv/lost 2>&1 | grep -i warning"
    run cephadm-backup a IMAGE=$DROP_IN 2>&1 | tee "$LAB/backup.log"
    [ "$(grep -c warning "$LAB/backup.log")" = 0 ]
}

restore() {
    local host backup values="FSID=$FSID IMAGE=$DROP_IN"
    backup=$(shell a 'echo /srv/backups/*.backup')
    for host in "${HOSTS[@]}"; do run cephadm-stop $host $values; done
    for host in b c; do copy a $host $backup; done
    for host in "${HOSTS[@]}"; do run cephadm-restore $host $values BACKUP=$backup; done
    await_quorum a,b,c
    holds .checks.OSDMAP_RESTORE_PAUSED health
    run cephadm-maps a $values
    on a systemctl start ceph-$FSID@osd.{0,1}
    await 180 holds '.paused | not' osd restore status
    for host in "${HOSTS[@]}"; do on $host systemctl start ceph-$FSID.target; done
    await 300 holds '.mgrmap.available and .mgrmap.num_standbys == 1 and .osdmap.num_up_osds == 2' status
    await 120 holds .available orch status
}

lose_quorum() {
    local host
    for host in b c; do shell $host "systemctl stop ceph-$FSID@mon.$host; rm -r /var/lib/ceph/$FSID/mon.$host/store.db"; done
    run cephadm-shrink a FSID=$FSID IMAGE=$DROP_IN SURVIVORS=a
    await_quorum a
    await 180 holds '.paused | not' osd restore status
    data write shrunk
    await 300 holds .available orch status
    for host in b c; do run cephadm-remove a LOST=$host; done
    await 600 holds '(.quorum | length) == 3' status
    data verify created changed after-backup shrunk
}

#!/bin/bash
# install-test.sh ROOT DEB: installs the package in an overlay of a Debian root, and follows docs/guides/install.md there.
# Runs in network, mount and PID namespaces of its own. The three hosts are three loopback addresses.
set -euo pipefail
if [ "$1" != inside ]; then
    ip link set lo up
    mount -t tmpfs tmpfs /mnt
    mkdir /mnt/{upper,work,root}
    mount -t overlay overlay -o "lowerdir=$1,upperdir=/mnt/upper,workdir=/mnt/work" /mnt/root
    mount -t proc proc /mnt/root/proc
    mount --rbind /dev /mnt/root/dev
    cp "$2" /mnt/root/tmp/moncluster.deb
    cp "$0" /mnt/root/tmp/install-test.sh
    exec chroot /mnt/root env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin timeout 600 bash /tmp/install-test.sh inside
fi
trap 'echo "failed: $BASH_COMMAND"; tail -n 20 /tmp/mon.*.out' ERR
cd /tmp

rm -rf /run/ceph /var/log/ceph /var/lib/ceph/mon
before=$(sha256sum /usr/bin/ceph-mon /lib/systemd/system/ceph-mon@.service; find /etc/systemd)
dpkg --install moncluster.deb
[ "$before" = "$(sha256sum /usr/bin/ceph-mon /lib/systemd/system/ceph-mon@.service; find /etc/systemd)" ]
grep -q check-takeover /usr/share/bash-completion/completions/mon
grep -q '^.TH mon 1' /usr/share/man/man1/mon.1

# The shell block under a heading of the guide.
block() {
    awk -v heading="### $1" '$0 == heading {found = 1} found && /^```$/ {exit} inside {print} found && /^```sh$/ {inside = 1}' \
        /usr/share/doc/moncluster/install.md | sed 's/10\.0\.0\./127.0.0./g'
}
# systemctl enable --now moncluster@NAME: the unit's command line and user.
systemctl() {
    local unit=/usr/lib/systemd/system/moncluster@.service name=${3#moncluster@}
    local line=$(sed -n "s/^ExecStart=//p" $unit | sed "s/%i/$name/")
    CLUSTER=ceph setpriv --reuid "$(sed -n 's/^User=//p' $unit)" --regid ceph --clear-groups --no-new-privs \
        sh -c "exec $line" >/tmp/mon.$name.out 2>&1 &
}
eval "$(block 'On one host')"
for NAME in a b c; do
    eval "$(block 'On every monitor host' | sed /^NAME=/d)"
done
ceph config-key set installed yes
until [ "$(ceph quorum_status | python3 -c 'import json, sys; print(*json.load(sys.stdin)["quorum_names"])')" = 'a b c' ]; do :; done
mon status --mon a

dpkg --purge moncluster
[ ! -e /usr/bin/mon ]
[ "$(ceph config-key get installed)" = yes ]
[ -d /var/lib/ceph/mon/ceph-a/store.db ]

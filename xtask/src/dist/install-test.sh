#!/bin/bash
# install-test.sh ROOT DEB GUIDES...: installs the package in an overlay of a Debian root, creates a cluster, and follows the
# given groups of guides there. `run NAME` runs the docs' code block that is marked `run=NAME`.
# Needs its own network, mount and PID namespaces. The three hosts are three loopback addresses.
set -Eeuo pipefail
if [ "$1" != inside ]; then
    ip link set lo up
    mount -t tmpfs tmpfs /mnt
    mkdir /mnt/{upper,work,root}
    mount -t overlay overlay -o "lowerdir=$1,upperdir=/mnt/upper,workdir=/mnt/work" /mnt/root
    mount -t proc proc /mnt/root/proc
    mount --rbind /dev /mnt/root/dev
    cp "$2" /mnt/root/tmp/moncluster.deb
    cp "$0" /mnt/root/tmp/install-test.sh
    cat README.md docs/guides/*.md >/mnt/root/tmp/guides.md
    exec chroot /mnt/root env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin timeout 600 bash /tmp/install-test.sh inside "${@:3}"
fi
trap 'echo "failed: $BASH_COMMAND" >&2; tail -n 20 /tmp/*.out /var/log/ceph/ceph-*.log >&2' ERR
cd /tmp

# Prints a block without its lines that only set example values, such as NAME=a.
block() {
    sed -n "/^ *\`\`\`[a-z]* run=$1\$/,/^ *\`\`\`\$/p" guides.md | sed -E '/^ *(```|[A-Z]+=)/d; s/^ +//; s/10\.0\.0\./127.0.0./g' | grep .
}
run() {
    local commands
    commands=$(block "$1")
    echo "== $1 ${NAME:-} at $SECONDS s"
    eval "$commands"
}
await() {
    local deadline=$((SECONDS + 120))
    until eval "$1"; do
        [ $SECONDS -lt $deadline ] || { echo "timed out: $1" >&2; return 1; }
        sleep 0.1
    done
}
await_quorum() {
    await "mon quorum --mon a -o json 2>/dev/null | tr -d ' \n\"' | grep -qF 'names:[$1]'"
}

# Stand-ins for programs that the roots lack. A unit is run with its command line and user, including its drop-ins.
[ -d /run/systemd/system ] || systemctl() {
    local unit=${*: -1} text user
    if [[ $1 = stop || $1 = restart ]] && [ -e "$unit.pid" ]; then
        kill "$(<"$unit.pid")"
        wait "$(<"$unit.pid")"
        rm "$unit.pid"
    fi
    [[ $1 = start || $1 = restart || $* = 'enable --now '* ]] || return 0
    text=$(shopt -s nullglob; cat "/lib/systemd/system/${unit%@*}@.service" "/etc/systemd/system/$unit.service.d/"*.conf)
    user=$(sed -n 's/^User=//p' <<<"$text")
    env $(sed -n 's/^Environment=//p' <<<"$text") setpriv --reuid "${user:-root}" --regid "${user:-root}" --clear-groups --no-new-privs \
        sh -c "exec $(sed -n "s/%i/${unit#*@}/; s/^ExecStart=//p" <<<"$text" | tail -n 1)" >>"$unit.out" 2>&1 &
    echo $! >"$unit.pid"
}
command -v curl >/dev/null || curl() {
    python3 -c '
import sys, urllib.request as http
headers = dict([sys.argv[3].split(": ")]) if sys.argv[2] == "-H" else {}
sys.stdout.buffer.write(http.urlopen(http.Request(sys.argv[-1], headers=headers)).read())' "$@"
}

install_package() {
    rm -rf /run/ceph /var/log/ceph /var/lib/ceph/mon
    before=$(sha256sum /usr/bin/ceph-mon /lib/systemd/system/ceph-mon@.service; find /etc/systemd)
    dpkg --install moncluster.deb
    [ "$before" = "$(sha256sum /usr/bin/ceph-mon /lib/systemd/system/ceph-mon@.service; find /etc/systemd)" ]
    grep -q check-takeover /usr/share/bash-completion/completions/mon
    grep -q '^.TH mon 1' /usr/share/man/man1/mon.1
    dpkg-query --show --showformat '${Recommends}' moncluster | grep -q psmisc

    run configure
    for NAME in c b a; do run create; done
    await_quorum a,b,c
    run check
    # Ceph's logrotate script finds the monitors by this name.
    [ "$(grep -lsx ceph-mon /proc/[0-9]*/comm | wc -l)" = 3 ]
    mon kv put installed yes
}

guides_readme() {
    mkdir -p target/demo
    ln -s /usr/bin/mon target/demo/mon
    run dev
}

guides_status() {
    block listen >>/etc/ceph/ceph.conf
    run page-token
    await_quorum a,b,c
    run page-url
    run scrape
    curl -fsS http://127.0.0.1:7480/ui | grep -i '<title>'
    curl -fsS -H "Authorization: Bearer $(</etc/ceph/mon-read.token)" http://127.0.0.1:7480/v1/overview >/dev/null
}

# Only mon.a remains, which makes the later restarts fast.
guides_shrink() {
    systemctl stop moncluster@b
    systemctl stop moncluster@c
    rm -r /var/lib/ceph/mon/ceph-{b,c}
    NAME=a SURVIVORS=a run shrink
    await_quorum a
    sed -i 's/^mon host = .*/mon host = 127.0.0.1/' /etc/ceph/ceph.conf
}

guides_add() {
    NAME=b run add
    await_quorum a,b
}

guides_takeover() {
    systemctl stop moncluster@a
    systemctl start ceph-mon@a
    await '[ -S /run/ceph/ceph-mon.a.asok ] && ceph mon stat'
    run check-takeover
    run rehearse
    await 'ceph mon stat'
    run takeover
    await_quorum a
    run rollback
    [ "$(ceph config-key get installed)" = yes ]
    [ ! -e /run/ceph/ceph-mon.a.http ]
    systemctl stop ceph-mon@a
    systemctl start moncluster@a
    await_quorum a
}

# From Ceph 16 to 18 as written, then to 19, which has the feature that the rotation of the key needs.
guides_upgrade() {
    run releases
    for release in reef squid; do
        block raise | sed "s/reef/$release/" >>/etc/ceph/ceph.conf
        run restart
        await_quorum a
        await "grep -qx $release /var/lib/ceph/mon/ceph-a/min_mon_release"
    done
    run aes256k
    run rotate
    grep -q '^\[mon\.\]' mon.keyring
    run restart
    await_quorum a
}

guides_backup() {
    run backup
    BACKUP=$(echo /srv/backups/*.backup)
    run verify
    block schedule >>/etc/ceph/ceph.conf
}

# A backup with an OSD, and then a pool that only the OSD's maps have.
guides_osd() {
    local uuid=$(</proc/sys/kernel/random/uuid) osd=/var/lib/ceph/osd/ceph-0
    printf '[osd]\nbluestore block size = 1G\npublic addr = 127.0.0.1\n' >>/etc/ceph/ceph.conf
    install -d -o ceph -g ceph $osd
    ceph osd new "$uuid"
    ceph auth get-or-create osd.0 mon 'allow profile osd' mgr 'allow profile osd' osd 'allow *' -o $osd/keyring
    chown ceph: $osd/keyring
    ceph-osd --id 0 --mkfs --osd-uuid "$uuid" --setuser ceph --setgroup ceph
    ceph-osd --id 0 --setuser ceph --setgroup ceph --pid-file /run/ceph/osd.pid
    await 'ceph osd stat | grep -q "1 up"'
    guides_backup
    ceph osd pool create later 1
    await "ceph tell osd.0 status | grep -q '\"num_pgs\": 1'"
    kill -KILL "$(</run/ceph/osd.pid)"
}

guides_restore() {
    local NAME names=$(ls /var/lib/ceph/mon | cut -d- -f2) key=$(ceph auth get-key mon.)
    for NAME in $names; do systemctl stop moncluster@$NAME; done
    rm -r /var/lib/ceph/mon/*
    for NAME in $names; do run restore; done
    await_quorum "$(paste -sd, <<<"$names")"
    [ "$(ceph auth get-key mon.)" = "${key:?}" ]
    if [ -d /var/lib/ceph/osd/ceph-0 ]; then
        run restore-maps
        ceph-osd --id 0 --setuser ceph --setgroup ceph --pid-file /run/ceph/osd.pid
        await 'ceph osd restore status | grep -q "^not paused"'
        ceph osd pool ls | grep -x later
    else
        ceph osd restore resume --yes-i-really-mean-it
    fi
}

install_package
for group in "${@:2}"; do "guides_$group"; done

dpkg --purge moncluster
[ ! -e /usr/bin/mon ]
[ "$(ceph config-key get installed)" = yes ]
[ -d /var/lib/ceph/mon/ceph-a/store.db ]
echo "== done at $SECONDS s"

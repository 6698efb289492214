#!/bin/bash
# run.sh SCENARIO RELEASE DEB: follows the guides on three hosts with systemd, with the package DEB and Ceph's packages of RELEASE.
# SCENARIO.sh defines `prepare`, which may use the network, and `main`. Run it through `cargo xtask soak hosts`, which sets CACHE and XTASK.
set -Eeuo pipefail
shopt -s inherit_errexit
SCENARIO=$1 RELEASE=$2 DEB=$3 HERE=$(dirname "$0")
ROOT=$CACHE/stock/$RELEASE
. "$HERE/lab.sh"
. "$HERE/steps.sh"
. "$HERE/$SCENARIO.sh"

if [ $$ != 1 ]; then
    export LAB CGROUP LOWER
    CGROUP=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || fail "systemd needs a cgroup2 mount"
    # An overlay cannot keep its changes in /tmp if that is in memory or an overlay itself.
    LAB=$(mktemp -d /var/tmp/moncluster-hosts.XXXXXX)
    CGROUP+=/${LAB##*/}
    trap 'remove_lab' EXIT
    mkdir "$LAB/shared"
    cp "$DEB" "$LAB/shared/moncluster.deb"
    cp "$HERE/data.py" "$LAB/shared"
    prepare
    # Every process of the hosts ends with this PID namespace.
    timeout --foreground --signal KILL 2400 unshare --net --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"
    exit
fi
trap '[ $BASHPID != 1 ] || print_stack >&2' ERR
trap '[ $? = 0 ] || { print_logs; keep_hosts; } >&2' EXIT
connect_hosts
main
step done

#!/bin/bash
# Runs the programs of Debian's ceph-test package against three monitors, a manager, three memstore OSDs and an MDS.
#   MON=/path/to/mon ROOT=/a/ceph/root run.sh [PROGRAM[:GTEST_FILTER]...]     on moncluster
#   STOCK=1          ROOT=/a/ceph/root run.sh [PROGRAM[:GTEST_FILTER]...]     on the root's ceph-mon, for comparison
#   ... run.sh --cluster COMMAND...     runs COMMAND in the cluster instead of the programs
#   WORK=DIR     overlay and output (default /var/tmp/ceph-test), mounted at /w; results are in WORK/out/LABEL/results.tsv
#   CAP=300      timeout of each program in seconds;  MORE="a b": further Debian packages;  OSDS=3;  MDS="a" (empty: none)
# ROOT is a root of `cargo xtask stock`. It is not changed: the package is installed in an overlay.
# Needs root. The cluster has its own network, mount and PID namespaces, so no daemon outlives the script.
# Exit codes: 1 if a test failed, 2 if the cluster did not start or no test ran.
set -u
self=$(readlink -f "$0")
PROGRAMS=(
  mon_msg rados_api_cmd rados_api_cmd_pp rados_api_pool rados_api_service rados_api_service_pp rados_api_stat rados_api_stat_pp
  rados_api_snapshots rados_api_snapshots_pp rados_api_watch_notify rados_api_list:-*Stress*:*EnumerateObjects*
  rados_api_misc:-*ShutdownRace* rados_api_misc_pp:-*CopyScrub*:*BigObject*
  'rados_api_tier_pp:LibRadosTierPP.*:LibRadosTwoPoolsPP.Overlay:LibRadosTwoPoolsPP.Promote:LibRadosTwoPoolsPP.PromoteSnap:LibRadosTwoPoolsPP.Whiteout:LibRadosTwoPoolsPP.Evict:LibRadosTwoPoolsPP.FlushSnap:LibRadosTwoPoolsPP.HitSetRead:LibRadosTwoPoolsPP.ProxyRead:LibRadosTwoPoolsECPP.Overlay:LibRadosTwoPoolsECPP.Promote'
  'libcephfs:*Mount*:*Layout*:*Pool*:*Osd*:*OSD*:*.Snap*:*Statfs*:*Fsid*:*Blocklist*-*SnapDiff*'
  libcephfs_access libcephfs_reclaim
  'librbd:TestLibRBD.CreateAndStat*:TestLibRBD.*DataPool*:TestLibRBD.TestCreateLsDeleteSnap*:TestLibRBD.TestClone*:TestLibRBD.ListChildren*:TestLibRBD.BreakLock:TestLibRBD.*Namespace*:TestLibRBD.PoolMeta*:TestLibRBD.ConfigPP:TestLibRBD.PoolStats*:TestMirroring.SiteName:TestMirroring.Bootstrap:TestMirroring.Peer*-*Encryption*'
)

case ${STAGE:-0} in
0) ROOT=$(readlink -f "${ROOT:?give a stock root}"); WORK=$(realpath -m "${WORK:-/var/tmp/ceph-test}")
   [ -n "${STOCK:-}" ] || MON=$(readlink -f "${MON:?give the binary, or STOCK=1}")
   REL=$(chroot "$ROOT" dpkg-query -W -f '${Version}' ceph-mon | cut -d. -f1)
   LABEL=${LABEL:-${STOCK:+stock}}; LABEL=${LABEL:-moncluster}-$REL; L=$WORK/layer$REL
   export ROOT WORK MON REL LABEL L; mkdir -p "$L"/{up,work,root} "$WORK/out/$LABEL"
   # The only step with a network: apt, with the root's own sources.
   want="ceph-test jq ${MORE:-}"
   if [ "$(cat "$L/has" 2>/dev/null)" != "$want" ] && ! { [ -z "${MORE:-}" ] && [ -e "$L/has" ]; }; then
     unshare -m -p -f --propagation private bash -ec '
       mount -t overlay overlay -o "lowerdir=$ROOT,upperdir=$L/up,workdir=$L/work" "$L/root"; mount -t proc proc "$L/root/proc"; mount --rbind /dev "$L/root/dev"
       printf "#!/bin/sh\nexit 101\n" > "$L/root/usr/sbin/policy-rc.d"; chmod +x "$L/root/usr/sbin/policy-rc.d"
       chroot "$L/root" sh -c "apt-get update; DEBIAN_FRONTEND=noninteractive SYSTEMD_OFFLINE=1 nice apt-get -o Dpkg::Options::=--force-unsafe-io install -y --no-install-recommends $0"' "$want" > "$L/apt.log" 2>&1 ||
       { tail -n 5 "$L/apt.log"; exit 2; }
     echo "$want" > "$L/has"
   fi
   STAGE=1 exec unshare -n -m -p -u -i -f --kill-child --propagation private "$self" "$@";;
1) set -e; ip link set lo up; hostname lab; R=$L/root; mkdir -p "$L/run"; mount -t tmpfs tmpfs "$L/run"; mkdir "$L/run"/{up,work}
   mount -t overlay overlay -o "lowerdir=$L/up:$ROOT,upperdir=$L/run/up,workdir=$L/run/work" "$R"
   mkdir -p "$R"/{lab/bin,lab/lib,w,etc/ceph}; mount -t proc proc "$R/proc"; mount --rbind /dev "$R/dev"; mount --bind "$WORK" "$R/w"
   printf '127.0.0.1 localhost lab\n' > "$R/etc/hosts"; cp "$self" "$R/lab/self"
   if [ -z "${STOCK:-}" ]; then   # with the host's libraries that a newer root may lack
     cp "$MON" "$R/lab/lib/ceph-mon"
     ldd "$MON" | awk '$3 ~ /^\// && $1 !~ /^lib(c|m|gcc_s|stdc\+\+|pthread|dl)\.so/ {print $3}' | xargs -r cp -L -t "$R/lab/lib"
     case $REL in 16) name=pacific;; 18) name=reef;; *) name=tentacle;; esac
     printf '#!/bin/sh\nMON_RELEASE=%s LD_LIBRARY_PATH=/lab/lib exec /lab/lib/ceph-mon "$@"\n' $name > "$R/lab/bin/ceph-mon"; chmod +x "$R/lab/bin/ceph-mon"
   fi
   exec chroot "$R" env -i STAGE=2 REL="$REL" LABEL="$LABEL" STOCK="${STOCK:-}" CAP="${CAP:-300}" OSDS="${OSDS:-3}" MDS="${MDS-a}" HOME=/root \
     PATH=/lab/bin:/usr/sbin:/usr/bin:/sbin:/bin nice -n 5 bash /lab/self "$@";;
esac

# The rest runs inside the root.
export OUT=/w/out/$LABEL; cd /lab; ulimit -n 8192; ulimit -c 0
fsid=$(cat /proc/sys/kernel/random/uuid)
cat > /etc/ceph/ceph.conf <<CONF
[global]
fsid = $fsid
mon host = [v2:127.0.0.1:3300],[v2:127.0.0.1:3301],[v2:127.0.0.1:3302]
run dir = /lab
log file = /lab/\$name.log
mon data = /lab/\$name
mgr data = /lab/\$name
osd data = /lab/\$name
mds data = /lab/\$name
ms bind msgr1 = false
osd objectstore = memstore
memstore device bytes = 2147483648
osd class dir = $(echo /usr/lib/*/rados-classes)
osd class load list = *
osd class default list = *
osd crush chooseleaf type = 0
osd pool default size = 2
osd pool default pg num = 8
osd pool default pg autoscale mode = off
mon allow pool delete = true
mon allow pool size one = true
mon max pg per osd = 10000
mon warn on pool no redundancy = false
auth allow insecure global id reclaim = false
[mon]
mon cluster log file = /lab/cluster.\$id.log
mon data avail warn = 2
mon data avail crit = 1
mon osd reporter subtree level = osd
mgr initial modules = iostat
$([ -z "$STOCK" ] || printf '%s\n' 'paxos propose interval = 0.05' 'paxos min wait = 0.01')
[osd]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
osd op num shards = 1
[client]
log file = /dev/null
admin socket =
CONF
admin=/etc/ceph/ceph.client.admin.keyring
{ ceph-authtool -C $admin -n client.admin --gen-key --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *' --cap mds 'allow *'
  ceph-authtool -C mk -n mon. --gen-key --cap mon 'allow *'; ceph-authtool mk --import-keyring $admin
  monmaptool --create --fsid "$fsid" --enable-all-features --addv a '[v2:127.0.0.1:3300]' --addv b '[v2:127.0.0.1:3301]' --addv c '[v2:127.0.0.1:3302]' monmap
  for m in a b c; do ceph-mon --mkfs -i $m --monmap monmap --keyring mk; done; } > start.txt 2>&1
start() { "$@" -f </dev/null >> "/lab/$1.$3.out" 2>&1 & echo $! > "/lab/$1.$3.id"; }
c() { timeout 60 ceph "$@" 2>> start.txt; }
wait_for() { for _ in $(seq 120); do eval "$1" && return; sleep 0.5; done; echo "timeout: $1"; tail start.txt ./*.out; exit 2; }
for m in a b c; do start ceph-mon -i $m; done
c mon stat > /dev/null || { tail start.txt ./*.out; exit 2; }
mkdir mgr.x; c auth get-or-create mgr.x mon 'allow profile mgr' osd 'allow *' mds 'allow *' > mgr.x/keyring; start ceph-mgr -i x
for i in $(seq 0 $((OSDS - 1))); do
  u=$(cat /proc/sys/kernel/random/uuid); mkdir osd.$i; c osd new "$u" $i > /dev/null
  c auth get-or-create osd.$i mon 'allow profile osd' mgr 'allow profile osd' osd 'allow *' > osd.$i/keyring
  ceph-osd -i $i --mkfs --osd-uuid "$u" >> start.txt 2>&1; start ceph-osd -i $i
done
wait_for '[ "$(c osd stat -f json | jq .num_up_osds)" = $OSDS ]'; wait_for '[ "$(c mgr stat -f json | jq .available)" = true ]'
for m in $MDS; do mkdir mds.$m; c auth get-or-create mds.$m mon 'allow profile mds' mgr 'allow profile mds' osd 'allow *' mds allow > mds.$m/keyring; start ceph-mds -i $m; done
if [ -n "$MDS" ]; then c osd pool create cephfs_metadata 8; c osd pool create cephfs_data 8; c fs new cephfs cephfs_metadata cephfs_data > /dev/null; wait_for 'c mds stat | grep -q up:active'; fi
finish() { for m in a b c; do kill -0 "$(cat /lab/ceph-mon.$m.id)" 2>/dev/null || echo "mon.$m has exited"; done; cp /lab/mon.?.log /lab/cluster.a.log /lab/*.out "$OUT" 2>/dev/null; }
trap finish EXIT
[ "${1:-}" = --cluster ] && { shift; "$@"; exit; }

export CEPH_CONF=/etc/ceph/ceph.conf   # mon_msg has no default path
[ $# -gt 0 ] && PROGRAMS=("$@"); : > "$OUT/results.tsv"
for p in "${PROGRAMS[@]}"; do
  name=${p%%:*}; filter='*'; [ "$name" = "$p" ] || filter=${p#*:}
  command -v ceph_test_$name > /dev/null || { printf '%-26s not in the package\n' $name; continue; }
  t=$SECONDS; RBD_FEATURES=61 timeout -k 5 "$CAP" ceph_test_$name --gtest_filter="$filter" > "$OUT/$name.txt" 2>&1 < /dev/null; code=$?
  awk -v p=$name '/^\[ RUN  /{run=$4} /\[ +(OK|FAILED|SKIPPED) +\] .* ms\)$/ && run {print p "\t" run "\t" (/ OK /?"pass":/SKIPPED/?"skip":"FAIL"); run=""} END{if(run) print p "\t" run "\tFAIL\tdid not finish"}' "$OUT/$name.txt" >> "$OUT/results.tsv"
  # A program can also fail outside its tests, for example while it connects.
  [ $code = 0 ] || grep -qP "^$name\t.*\tFAIL" "$OUT/results.tsv" || printf '%s\t-\tFAIL\texit code %d\n' $name $code >> "$OUT/results.tsv"
  printf '%-26s %3d passed %3d failed  exit %3d %4d s\n' $name "$(grep -cP "^$name\t.*\tpass" "$OUT/results.tsv")" "$(grep -cP "^$name\t.*\tFAIL" "$OUT/results.tsv")" $code $((SECONDS - t))
done
grep FAIL "$OUT/results.tsv"
echo "$(grep -c $'\tpass' "$OUT/results.tsv") passed, $(grep -c FAIL "$OUT/results.tsv") failed"
[ -s "$OUT/results.tsv" ] || exit 2
! grep -q FAIL "$OUT/results.tsv"

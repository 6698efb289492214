//! MDS boot, rank assignment, beacon timeouts and failover.

mod compat;
mod departure;
mod fast_failover;
mod reports;
mod restore;
mod settings;
mod silent_host;
mod standby_replay;

use mon_types::compat_set::CompatSet;
use mon_types::encode::Decode;
use mon_types::fsmap::{FsMap, Gid, MdsHealth, MdsMap, MdsMetric, MdsMetricKind, MdsState};
use mon_types::id::Version;
use mon_types::message::{MMDSBeacon, MMonSubscribe, Message, PaxosServiceMessage, SubscribeItem};
use serde_json::{Value, json};

use super::harness::{World, fsid};
use crate::event::SessionId;

/// A simulated MDS.
struct Mds {
    session: SessionId,
    gid: u64,
    name: &'static str,
    seq: u64,
    epoch: u32,
    join_fs: &'static str,
    metrics: Vec<MdsMetric>,
    /// Whether it has a feature that new file systems do not require.
    is_newer: bool,
    /// Whether its boot beacon lists no features, as up to 16.2.4.
    is_old: bool,
}

/// A message that an MDS receives: a map with its state in that map, a null map, or a beacon reply.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Received {
    Map(Option<MdsState>),
    Null,
    Answer(MdsState),
}
use Received::{Answer, Map, Null};

impl Mds {
    /// Starts, subscribes and boots.
    fn boot(world: &mut World, gid: u64, name: &'static str) -> Self {
        Self::joining(world, gid, name, "")
    }

    fn joining(world: &mut World, gid: u64, name: &'static str, join_fs: &'static str) -> Self {
        Self { join_fs, ..Self::connect(world, gid, name) }.start(world)
    }

    fn connect(world: &mut World, gid: u64, name: &'static str) -> Self {
        let session = world.open_mds(gid, name);
        Self {
            session,
            gid,
            name,
            seq: 0,
            epoch: 0,
            join_fs: "",
            metrics: Vec::new(),
            is_newer: false,
            is_old: false,
        }
    }

    fn start(self, world: &mut World) -> Self {
        let (session, mut mds) = (self.session, self);
        let item = SubscribeItem { start: Version(0), flags: 0 };
        let what = [("mdsmap".to_owned(), item)].into();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        assert_eq!(mds.receive(world), [Map(None)]);
        let received = mds.send_beacon(world, MdsState::BOOT);
        assert!(
            received.starts_with(&[Map(Some(MdsState::STANDBY)), Answer(MdsState::BOOT)]),
            "{received:?}"
        );
        mds
    }

    fn send_beacon(&mut self, world: &mut World, state: MdsState) -> Vec<Received> {
        self.seq += 1;
        let known = &world.services.state.maps.fs.map.default_compat;
        let mut compat: CompatSet = known.clone();
        compat.incompat.insert(7, "mds uses inline data");
        if self.is_newer {
            compat.incompat.insert(40, "newer");
        }
        if self.is_old && state == MdsState::BOOT {
            compat = CompatSet::default();
        }
        let beacon = MMDSBeacon {
            paxos: PaxosServiceMessage::at(Version(self.epoch.into())),
            fsid: fsid(),
            gid: Gid(self.gid),
            state,
            seq: self.seq,
            name: self.name.into(),
            compat,
            health: MdsHealth { metrics: self.metrics.clone() },
            metadata: [("hostname".to_owned(), "host1".to_owned())].into(),
            features: u64::MAX,
            join_fs: self.join_fs.into(),
        };
        world.client_send(self.session, 0, beacon);
        self.receive(world)
    }

    fn receive(&mut self, world: &mut World) -> Vec<Received> {
        let received = world.take_replies(self.session).into_iter();
        let received = received.map(|envelope| match envelope.message {
            Message::MdsMap(sent) => {
                let map = MdsMap::from_bytes(&sent.encoded).unwrap();
                if map.epoch.0 == u32::MAX {
                    return Null;
                }
                self.epoch = map.epoch.0;
                Map(map.daemons.get(&Gid(self.gid)).map(|info| info.state))
            }
            Message::MdsBeacon(answer) => Answer(answer.state),
            other => panic!("unexpected {other:?}"),
        });
        received.collect()
    }

    /// Sends a periodic beacon with the current state.
    fn send_periodic_beacon(&mut self, world: &mut World) {
        self.receive(world);
        let state = map(world).daemon(Gid(self.gid)).unwrap().state;
        assert_eq!(self.send_beacon(world, state), [Answer(state)]);
    }

    /// Goes through the states from a new or failed rank to active, and confirms that.
    fn become_active(&mut self, world: &mut World) {
        self.receive(world);
        let steps: &[MdsState] = match map(world).daemon(Gid(self.gid)).unwrap().state {
            MdsState::REPLAY => {
                &[MdsState::RECONNECT, MdsState::REJOIN, MdsState::CLIENTREPLAY, MdsState::ACTIVE]
            }
            _ => &[MdsState::ACTIVE],
        };
        for state in steps {
            assert_eq!(self.send_beacon(world, *state), [Map(Some(*state)), Answer(*state)]);
        }
        self.send_periodic_beacon(world);
    }
}

fn map(world: &World) -> &FsMap {
    &world.services.state.maps.fs.map
}

fn fs(world: &World) -> &MdsMap {
    &map(world).filesystems.first_key_value().unwrap().1.mds_map
}

fn ok(world: &mut World, command: Value) {
    let reply = world.run(&command);
    assert_eq!(reply.code, 0, "{command}: {reply:?}");
}

fn create_fs(world: &mut World, name: &str) {
    for pool in ["meta", "data"] {
        ok(world, json!({"prefix": "osd pool create", "pool": format!("{name}.{pool}"), "pg_num": 4}));
    }
    let (metadata, data) = (format!("{name}.meta"), format!("{name}.data"));
    ok(world, json!({"prefix": "fs new", "fs_name": name, "metadata": metadata, "data": data}));
}

/// Returns the number of blocklisted clients and daemons.
fn blocklisted(world: &World) -> usize {
    world.services.state.maps.osd.map.blocklist.len()
}

/// Creates a file system `f` with the active MDS a and the standby b.
fn active_and_standby() -> (World, Mds, Mds) {
    let mut world = World::new();
    let mut a = Mds::boot(&mut world, 11, "a");
    create_fs(&mut world, "f");
    assert_eq!(a.receive(&mut world), [Map(Some(MdsState::CREATING))]);
    a.become_active(&mut world);
    let b = Mds::boot(&mut world, 12, "b");
    (world, a, b)
}

/// ceph-mon's responses to single beacons, in the order in which they were sent to it.
#[test]
fn beacon_replies_match_ceph_mon() {
    let mut world = World::new();
    let mut x = Mds::boot(&mut world, 21, "x");
    assert_eq!(x.send_beacon(&mut world, MdsState::BOOT), [], "again");
    assert_eq!(x.send_beacon(&mut world, MdsState::STANDBY), [Answer(MdsState::STANDBY)]);
    assert_eq!(x.send_beacon(&mut world, MdsState::ACTIVE), [Map(None), Null], "it was not assigned a rank");
    assert_eq!(x.send_beacon(&mut world, MdsState::STANDBY), [Null]);
    let mut x = Mds::boot(&mut world, 22, "x");
    let mut other = Mds::boot(&mut world, 23, "x");
    assert_eq!(x.receive(&mut world), [Map(None)], "another MDS took its name");
    assert_eq!(other.send_beacon(&mut world, MdsState::DNE), [Map(None), Answer(MdsState::DNE)]);
    assert_eq!(blocklisted(&world), 0, "they held no rank");

    let mut a = Mds::boot(&mut world, 24, "a");
    create_fs(&mut world, "f");
    assert_eq!(a.receive(&mut world), [Map(Some(MdsState::CREATING))]);
    let newest = std::mem::replace(&mut a.epoch, 1);
    assert_eq!(
        a.send_beacon(&mut world, MdsState::ACTIVE),
        [Answer(MdsState::ACTIVE)],
        "its map is outdated"
    );
    a.epoch = newest;
    a.become_active(&mut world);
    let slow = |message: &str| MdsMetric {
        kind: MdsMetricKind::TRIM,
        severity: 1,
        message: message.into(),
        metadata: Default::default(),
    };
    for metrics in [vec![slow("slow")], vec![slow("slower")], vec![]] {
        a.metrics = metrics;
        assert_eq!(
            a.send_beacon(&mut world, MdsState::ACTIVE),
            [Map(Some(MdsState::ACTIVE)), Answer(MdsState::ACTIVE)]
        );
        assert_eq!(a.send_beacon(&mut world, MdsState::ACTIVE), [Answer(MdsState::ACTIVE)], "nothing new");
        let health = world.text(&json!({"prefix": "health", "detail": "detail"}));
        let line = a.metrics.first().map(|metric| format!("mds.a(mds.0): {}", metric.message));
        assert_eq!(health.contains("1 MDSs behind on trimming"), line.is_some(), "{health}");
        assert!(line.is_none_or(|line| health.contains(&line)), "{health}");
    }
    assert_eq!(
        a.send_beacon(&mut world, MdsState::REPLAY),
        [Map(None), Null],
        "active to replay is an invalid transition"
    );
    assert_eq!(blocklisted(&world), 1);
    assert_eq!(fs(&world).failed.len(), 1);
    assert_eq!(fs(&world).last_failure_osd_epoch, world.services.state.maps.osd.map.epoch.0);

    let mut a = Mds::boot(&mut world, 25, "a");
    a.become_active(&mut world);
    assert_eq!(
        a.send_beacon(&mut world, MdsState::STOPPING),
        [Map(Some(MdsState::STOPPING)), Answer(MdsState::STOPPING)]
    );
    assert_eq!(a.send_beacon(&mut world, MdsState::STOPPED), [Map(None), Null]);
    assert_eq!((fs(&world).stopped.len(), fs(&world).in_ranks.len()), (1, 0));
    let mut a = Mds::boot(&mut world, 26, "a");
    assert_eq!(map(&world).daemon(Gid(26)).unwrap().state, MdsState::STARTING);
    a.become_active(&mut world);
    assert_eq!(a.send_beacon(&mut world, MdsState::DAMAGED), [Map(None), Answer(MdsState::DAMAGED)]);
    Mds::boot(&mut world, 27, "a");
    assert_eq!((fs(&world).damaged.len(), fs(&world).up.len()), (1, 0), "a damaged rank is not assigned");
    ok(&mut world, json!({"prefix": "mds repaired", "role": "f:0"}));
    assert_eq!(map(&world).daemon(Gid(27)).unwrap().state, MdsState::REPLAY);
}

#[test]
fn silent_mds_is_blocklisted_and_replaced_in_one_value() {
    let (mut world, _, mut b) = active_and_standby();
    // A new leader waits longer, because daemons may have to find another monitor first.
    for _ in 0..11 {
        b.send_periodic_beacon(&mut world);
        world.advance_secs(5);
        assert_eq!(fs(&world).up.values().next(), Some(&Gid(11)));
    }
    let mut passed = 0;
    while fs(&world).up.values().next() == Some(&Gid(11)) {
        assert_eq!(blocklisted(&world), 0);
        b.send_periodic_beacon(&mut world);
        world.advance_secs(5);
        passed += 5;
        assert!(passed <= 20);
    }
    assert_eq!((map(&world).daemon(Gid(11)), blocklisted(&world)), (None, 1));
    assert_eq!(fs(&world).last_failure_osd_epoch, world.services.state.maps.osd.map.epoch.0);
    assert_eq!(fs(&world).failed.len(), 0, "no map shows the rank as failed");
    b.become_active(&mut world);
    assert!(world.text(&json!({"prefix": "status"})).contains("\n    mds: 1/1 daemons up\n"));
}

#[test]
fn no_mds_is_blocklisted_when_all_are_silent() {
    let (mut world, mut a, _) = active_and_standby();
    for _ in 0..20 {
        world.advance_secs(5);
    }
    assert!(map(&world).daemons().all(|info| info.is_laggy()));
    assert_eq!((map(&world).daemons().count(), blocklisted(&world)), (2, 0));
    a.receive(&mut world);
    assert_eq!(
        a.send_beacon(&mut world, MdsState::ACTIVE),
        [Map(Some(MdsState::ACTIVE)), Answer(MdsState::ACTIVE)]
    );
    assert!(!map(&world).daemon(Gid(11)).unwrap().is_laggy());
}

#[test]
fn ranks_are_added_and_stopped_one_by_one() {
    let (mut world, _a, mut b) = active_and_standby();
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": "2"}));
    b.become_active(&mut world);
    assert_eq!(fs(&world).up.len(), 2);
    let mut c = Mds::boot(&mut world, 13, "c");
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "allow_standby_replay", "val": "true"}));
    assert_eq!(c.receive(&mut world), [Map(Some(MdsState::STANDBY_REPLAY))]);
    assert!(world.text(&json!({"prefix": "status"})).contains("mds: 2/2 daemons up, 1 hot standby"));
    // The standby-replay MDS takes over the rank that it follows.
    ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "f:0"}));
    assert_eq!(map(&world).daemon(Gid(13)).unwrap().state, MdsState::REPLAY);
    c.receive(&mut world);
    for state in [MdsState::RESOLVE, MdsState::RECONNECT, MdsState::REJOIN, MdsState::ACTIVE] {
        assert_eq!(c.send_beacon(&mut world, state), [Map(Some(state)), Answer(state)]);
    }
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": "1"}));
    b.receive(&mut world);
    assert_eq!(map(&world).daemon(Gid(12)).unwrap().state, MdsState::STOPPING);
    assert_eq!(b.send_beacon(&mut world, MdsState::STOPPED), [Map(None), Null]);
    assert_eq!((fs(&world).in_ranks.len(), fs(&world).stopped.len()), (1, 1));
    ok(&mut world, json!({"prefix": "fs fail", "fs_name": "f"}));
    assert_eq!((fs(&world).daemons.len(), fs(&world).failed.len()), (0, 1));
    assert_eq!(world.run(&json!({"prefix": "fs rm", "fs_name": "f"})).code, -1, "it requires confirmation");
}

#[test]
fn daemons_serve_the_file_system_that_they_belong_to() {
    let (mut world, mut a, b) = active_and_standby();
    let mut c = Mds::joining(&mut world, 13, "c", "f");
    assert_eq!(a.receive(&mut world).last(), Some(&Map(None)), "a has no affinity, so c replaces it");
    assert_eq!(map(&world).daemon(Gid(13)).unwrap().state, MdsState::REPLAY);
    c.become_active(&mut world);
    create_fs(&mut world, "g");
    assert_eq!(map(&world).daemon(Gid(b.gid)).unwrap().state, MdsState::CREATING);
    let stat = world.text(&json!({"prefix": "mds stat"}));
    assert_eq!(stat, "f:1 g:1 {f:0=c=up:active,g:0=b=up:creating}\n");
}

#[test]
fn clients_receive_only_the_file_systems_that_their_caps_allow() {
    let (mut world, ..) = active_and_standby();
    create_fs(&mut world, "g");
    let kept = |world: &mut World, id: u64, caps: &str, names: &[&str]| -> Vec<String> {
        let session = world.open_session(id, "client.x", caps);
        let item = SubscribeItem { start: Version(0), flags: 0 };
        let what = names.iter().map(|name| ((*name).to_owned(), item)).collect();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        let received = world.take_replies(session).into_iter().map(|envelope| match envelope.message {
            Message::MdsMap(sent) => MdsMap::from_bytes(&sent.encoded).unwrap().fs_name,
            Message::FsMap(sent) => {
                let map = FsMap::from_bytes(&sent.fsmap.0).unwrap();
                map.filesystems.values().map(|fs| fs.mds_map.fs_name.as_str()).collect::<Vec<_>>().join("+")
            }
            other => panic!("unexpected {other:?}"),
        });
        received.collect()
    };
    let all = ["fsmap", "mdsmap", "mdsmap.1", "mdsmap.2", "mdsmap.7", "mdsmap.g"];
    assert_eq!(kept(&mut world, 31, "allow r", &all), ["f+g", "f", "f", "g"]);
    assert_eq!(kept(&mut world, 32, "allow r fsname=g", &all), ["g", "g"]);
    assert_eq!(kept(&mut world, 33, "allow service osd r", &all), Vec::<String>::new());

    let g = world.open_session(34, "client.g", "allow rw fsname=g");
    assert!(
        String::from_utf8_lossy(&world.run_as(g, &json!({"prefix": "fs ls"})).output).starts_with("name: g,")
    );
    let set = |name: &str| json!({"prefix": "fs set", "fs_name": name, "var": "max_mds", "val": "3"});
    assert_eq!(world.run_as(g, &set("f")).code, -1);
    assert_eq!(world.run_as(g, &set("g")).code, 0);
    // This command crashes ceph-mon of every release, because the default file system is not among the visible
    // ones.
    assert_eq!(world.run_as(g, &json!({"prefix": "mds metadata", "who": "0"})).code, -22);
}

/// A rejected command changes nothing, whatever else its round changes.
#[test]
fn mds_health_and_metadata_survive_a_leader_change() {
    let (mut world, mut a, _) = active_and_standby();
    a.metrics = vec![MdsMetric {
        kind: MdsMetricKind::CACHE_OVERSIZED,
        severity: 1,
        message: "large".into(),
        metadata: [("limit".to_owned(), "1".to_owned())].into(),
    }];
    a.receive(&mut world);
    a.send_beacon(&mut world, MdsState::ACTIVE);
    world.lose_quorum();
    world.form_quorum();
    let health = world.text(&json!({"prefix": "health", "detail": "detail"}));
    assert!(health.contains("mds.a(mds.0): large limit: 1"), "{health}");
    assert_eq!(
        world.run(&json!({"prefix": "mds fail", "role_or_gid": "a"})).code,
        -1,
        "recovery would take long"
    );
    assert_eq!(world.json(json!({"prefix": "mds metadata", "who": "a"}))["hostname"], "host1");
    assert_eq!(world.json(json!({"prefix": "node ls", "type": "mds"}))["host1"], json!(["a", "b"]));
    ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "a", "yes_i_really_mean_it": true}));
    assert_eq!(world.json(json!({"prefix": "node ls", "type": "mds"}))["host1"], json!(["b"]));
}

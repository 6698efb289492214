//! Administrator commands in a healthy cluster, with their expected results. Each goes to the next member in turn,
//! so that most are forwarded. During faults little can be required of replies, but here any command that is
//! rejected, has no effect or prints the wrong result is detected.

use std::time::Duration;

use mon_core::effect::CommandReply;
use serde_json::{Value as Json, json};

use super::World;
use crate::node::{addrs, fsid, name};
use crate::process::{Process, Request};

/// The command that is waiting for its reply.
#[derive(Debug, Default)]
pub(super) struct CommandCheck {
    waits_for: Option<u64>,
    reply: Option<CommandReply>,
}

impl CommandCheck {
    /// Handles a reply. Returns false if it belongs to another request.
    pub(super) fn handle_reply(&mut self, id: u64, reply: &CommandReply) -> bool {
        let is_awaited = self.waits_for == Some(id);
        if is_awaited {
            self.waits_for = None;
            self.reply = Some(reply.clone());
        }
        is_awaited
    }
}

/// The expected result.
pub(super) enum Expect {
    /// Success.
    Success,
    /// Failure with this error code.
    Error(i32),
    /// Success with exactly this text.
    Equals(String),
    /// Success, and the text contains this.
    Contains(String),
    /// Success, and the text does not contain this.
    Lacks(&'static str),
    /// Success, and the JSON has this value at this pointer.
    JsonAt(&'static str, Json),
}

const ENOENT: i32 = -2;
pub(super) const EBUSY: i32 = -16;
const EEXIST: i32 = -17;
pub(super) const EINVAL: i32 = -22;
const ECANCELED: i32 = -125;

/// How long to wait for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an earlier problem may still be reported.
const GRACE: Duration = Duration::from_secs(60);

impl<P: Process> World<P> {
    /// Runs all checks. All members are in quorum.
    pub(super) fn check_commands(&mut self) {
        // With leases, reads on peons may have to wait.
        if !P::SERVICES || self.plan.config.ceph_mon_rule || self.violation.is_some() {
            return;
        }
        let Some(map) = self.leader().and_then(|leader| self.nodes[leader].core()) else { return };
        let map = map.consensus().monmap();
        let members: Vec<usize> =
            (0..self.nodes.len()).filter(|node| map.rank_of(&name(*node)).is_some()).collect();
        let (epoch, ranks) = (map.epoch.0, map.ranks.clone());
        let mut at = 0;
        let mut ask = |world: &mut Self, command: Json, must: Expect| {
            at += 1;
            world.check_command(members[at % members.len()], command, &must)
        };
        // Results in an idle cluster.
        let voters = || Json::from(ranks.clone());
        let questions = [
            (json!({"prefix": "fsid"}), Expect::Contains(fsid().to_string())),
            (json!({"prefix": "mon dump", "format": "json"}), Expect::JsonAt("/epoch", epoch.into())),
            (json!({"prefix": "quorum_status", "format": "json"}), Expect::JsonAt("/quorum_names", voters())),
            (json!({"prefix": "mon learner ls", "format": "json"}), Expect::Success),
        ];
        for (command, must) in questions {
            ask(self, command, must);
        }
        for member in &ranks {
            let question = json!({"prefix": "mon metadata", "id": member, "format": "json"});
            ask(self, question, Expect::JsonAt("/hostname", member.as_str().into()));
        }
        self.check_keys(&mut ask);
        self.check_auth(&mut ask);
        self.check_members(&mut ask, epoch, &ranks);
        self.check_disk(&mut ask);
        let entry = format!("exam of seed {}", self.plan.seed);
        ask(self, json!({"prefix": "log", "logtext": [entry]}), Expect::Success);
        for _ in 0..members.len() {
            ask(self, json!({"prefix": "log last", "num": 100}), Expect::Contains(entry.clone()));
        }
        // Members that were out of quorum are reported until the next health check.
        let end = self.now + GRACE;
        let health = json!({"prefix": "health", "format": "json"});
        let expected = Expect::Lacks("MON_DOWN");
        while self.violation.is_none()
            && self.now < end
            && self.try_check_command(members[0], health.clone(), &expected).is_err()
        {
            self.wait_for(Duration::from_secs(1), |_| Some(String::new()));
        }
        for _ in 0..members.len() {
            ask(self, health.clone(), Expect::Lacks("MON_DOWN"));
        }
        self.check_new_learner();
    }

    fn check_keys(&mut self, ask: &mut impl FnMut(&mut Self, Json, Expect) -> CommandReply) {
        let set = |key: &str, val: &str| json!({"prefix": "config-key set", "key": key, "val": val});
        let get = |key: &str| json!({"prefix": "config-key get", "key": key});
        let page = |after: &str, limit: u64| json!({"prefix": "config-key page", "key": "exam/", "after": after, "limit": limit});
        let stat = || json!({"prefix": "config-key stat", "key": "exam/1", "format": "json"});
        for (key, val) in [("exam/1", "a"), ("exam/2", "b"), ("exam/3", "c")] {
            ask(self, set(key, val), Expect::Success);
            ask(self, get(key), Expect::Equals(val.to_owned()));
        }
        ask(self, json!({"prefix": "config-key exists", "key": "exam/1"}), Expect::Success);
        ask(self, json!({"prefix": "config-key exists", "key": "exam/9"}), Expect::Error(ENOENT));
        ask(self, get("exam/9"), Expect::Error(ENOENT));
        ask(self, page("", 2), Expect::JsonAt("", json!({"keys": ["exam/1", "exam/2"], "more": true})));
        ask(self, page("exam/2", 2), Expect::JsonAt("", json!({"keys": ["exam/3"], "more": false})));
        ask(
            self,
            page("", 3),
            Expect::JsonAt("", json!({"keys": ["exam/1", "exam/2", "exam/3"], "more": false})),
        );
        let dump = json!({"prefix": "config-key dump", "key": "exam/", "format": "json"});
        ask(self, dump, Expect::JsonAt("", json!({"exam/1": "a", "exam/2": "b", "exam/3": "c"})));
        ask(
            self,
            json!({"prefix": "config-key ls", "format": "json"}),
            Expect::Contains("\"exam/3\"".into()),
        );
        let before = ask(self, stat(), Expect::JsonAt("/text", "a".into()));
        let before: Json = serde_json::from_slice(&before.output).unwrap_or_default();
        let swap = |val: &str| {
            json!({
                "prefix": "config-key cas", "key": "exam/1", "val": val, "expected_version": before["revision"],
            })
        };
        ask(self, swap("d"), Expect::Success);
        ask(self, swap("e"), Expect::Error(ECANCELED));
        ask(self, stat(), Expect::JsonAt("/text", "d".into()));
        for key in ["exam/1", "exam/2", "exam/3"] {
            ask(self, json!({"prefix": "config-key rm", "key": key}), Expect::Success);
            ask(self, get(key), Expect::Error(ENOENT));
        }
    }

    fn check_auth(&mut self, ask: &mut impl FnMut(&mut Self, Json, Expect) -> CommandReply) {
        const WHO: &str = "client.exam";
        let make = |caps: &str| json!({"prefix": "auth get-or-create", "entity": WHO, "caps": ["mon", caps]});
        let of = |prefix: &str| json!({"prefix": prefix, "entity": WHO});
        ask(self, of("auth get"), Expect::Error(ENOENT));
        let made = ask(self, make("allow r"), Expect::Contains(WHO.into()));
        let made = String::from_utf8_lossy(&made.output).into_owned();
        ask(self, make("allow r"), Expect::Equals(made.trim().to_owned()));
        ask(self, make("allow rw"), Expect::Error(EINVAL));
        let key = ask(self, of("auth get-key"), Expect::Success);
        let key = String::from_utf8_lossy(&key.output).trim().to_owned();
        if key.is_empty() || !made.contains(&key) {
            self.violate(
                "commands",
                format!("{WHO} was created as {made:?}, but its key is reported as {key:?}"),
            );
        }
        let caps = json!({"prefix": "auth caps", "entity": WHO, "caps": ["mon", "allow rw"]});
        ask(self, caps, Expect::Success);
        ask(self, of("auth get"), Expect::Contains("allow rw".into()));
        ask(self, json!({"prefix": "auth ls"}), Expect::Contains(WHO.into()));
        ask(self, of("auth rm"), Expect::Success);
        ask(self, of("auth get"), Expect::Error(ENOENT));
        ask(self, json!({"prefix": "auth ls"}), Expect::Lacks(WHO));
    }

    fn check_members(
        &mut self,
        ask: &mut impl FnMut(&mut Self, Json, Expect) -> CommandReply,
        epoch: u32,
        ranks: &[String],
    ) {
        const GHOST: &str = "exam";
        let (voter, ghost) = (ranks[0].as_str(), addrs(200).to_string());
        let follow = |name: &str, addr: &str, epoch: u32, id: &str| {
            json!({
                "prefix": "mon learner add", "name": name, "addr": addr, "expected_epoch": epoch,
                "operation_id": id,
            })
        };
        let map = |place: &'static str, must: Json| {
            (json!({"prefix": "mon dump", "format": "json"}), Expect::JsonAt(place, must))
        };
        ask(self, follow(voter, &ghost, epoch, "voter"), Expect::Error(EEXIST));
        ask(self, json!({"prefix": "mon add", "name": voter, "addr": ghost}), Expect::Error(EEXIST));
        ask(self, json!({"prefix": "mon rm", "name": GHOST}), Expect::Success);
        ask(self, follow(GHOST, &ghost, epoch + 7, "late"), Expect::Error(ECANCELED));
        ask(self, follow(GHOST, &ghost, epoch, "follow"), Expect::Success);
        // A repeated operation ID succeeds, whatever the epoch is now.
        ask(self, follow(GHOST, &ghost, epoch, "follow"), Expect::Success);
        ask(self, json!({"prefix": "mon learner ls", "format": "json"}), Expect::Contains(GHOST.into()));
        // A learner without data cannot replace a voter.
        let swap = json!({"prefix": "mon replace", "voter": voter, "learner": GHOST});
        let refused = self.command_code(swap);
        if refused == 0 {
            self.violate("commands", "a learner that never connected replaced a voter".into());
        }
        ask(self, json!({"prefix": "mon learner rm", "name": GHOST}), Expect::Success);
        ask(self, json!({"prefix": "mon learner ls", "format": "json"}), Expect::Lacks(GHOST));
        let (question, must) = map("/mons/0/name", voter.into());
        ask(self, question, must);
    }

    /// Checks that when all disks are full, the leader stays, reports it, and still commits writes.
    fn check_disk(&mut self, ask: &mut impl FnMut(&mut Self, Json, Expect) -> CommandReply) {
        let Some(leader) = self.leader() else { return };
        let set = json!({"prefix": "config-key set", "key": "exam/full", "val": "a"});
        let peons: Vec<usize> = (0..self.nodes.len()).filter(|node| *node != leader).collect();
        for node in peons.iter().copied().chain([leader]) {
            self.run_for(Duration::from_millis(10));
            self.nodes[node].full = true;
            self.measure_disk(node);
        }
        ask(self, set, Expect::Success);
        ask(self, json!({"prefix": "health", "format": "json"}), Expect::Contains("MON_DISK_CRIT".into()));
        self.free_disk(leader);
        peons.into_iter().for_each(|node| self.free_disk(node));
        ask(self, json!({"prefix": "config-key rm", "key": "exam/full"}), Expect::Success);
    }

    fn command_code(&mut self, command: Json) -> i32 {
        let Some(leader) = self.leader() else { return ENOENT };
        self.run_command(leader, command).map_or(ENOENT, |reply| reply.code)
    }

    /// Runs a command, and checks the result.
    pub(super) fn check_command(&mut self, node: usize, command: Json, must: &Expect) -> CommandReply {
        match self.try_check_command(node, command, must) {
            Ok(reply) => reply,
            Err(what) => {
                self.violate("commands", what);
                CommandReply { code: EINVAL, ..CommandReply::default() }
            }
        }
    }

    fn try_check_command(
        &mut self,
        node: usize,
        command: Json,
        must: &Expect,
    ) -> Result<CommandReply, String> {
        let text = command.to_string();
        let Some(reply) = self.run_command(node, command) else {
            return Err(format!("{} does not answer {text}", name(node)));
        };
        let said = String::from_utf8_lossy(&reply.output).trim().to_owned();
        let right = match must {
            Expect::Error(code) => reply.code == *code,
            _ if reply.code != 0 => false,
            Expect::Success => true,
            Expect::Equals(what) => said == *what,
            Expect::Contains(what) => said.contains(what),
            Expect::Lacks(what) => !said.contains(what),
            Expect::JsonAt(place, what) => {
                serde_json::from_str::<Json>(&said).is_ok_and(|answer| answer.pointer(place) == Some(what))
            }
        };
        match right {
            true => Ok(reply),
            false => {
                Err(format!("{} answers {text} with {} {}: {said}", name(node), reply.code, reply.message))
            }
        }
    }

    /// Runs a command and waits for the reply.
    fn run_command(&mut self, node: usize, command: Json) -> Option<CommandReply> {
        if self.violation.is_some() {
            return None;
        }
        let id = self.send_request(node, Request::Command(command));
        self.command_checks = CommandCheck { waits_for: Some(id), reply: None };
        let _late =
            self.wait_for(REPLY_TIMEOUT, |world| world.command_checks.waits_for.map(|_| String::new()));
        self.command_checks.waits_for = None;
        self.command_checks.reply.take()
    }
}

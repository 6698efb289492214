//! The quorum during a switch: whether it can spare a monitor, and which host has its turn.
//!
//! ceph-mon has no compare-and-swap. So a host writes a config key as its claim, and then reads all claims. Of two hosts
//! at least one sees the other's, and withdraws its own. A claim that stays unchanged expires on the reader's clock. By
//! then the quorum shows whether that host's monitor has stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use bytes::Bytes;
use mon_client::{Client, CommandReply, Target};
use mon_daemon::offline::rehearsal::parse_output;
use rustix::io::Errno;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

const CLAIMS: &str = "mon-switch/";
const CLAIM_EXPIRY: Duration = Duration::from_secs(90);
/// A host must stop its monitor this soon after it has written its claim.
const CLAIM_USABLE: Duration = Duration::from_secs(20);
const RENEW_INTERVAL: Duration = Duration::from_secs(10);
/// Longer than an election of ceph-mons after one has stopped.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Quorum {
    /// Without a usable ceph.conf or key, every command fails with that reason.
    pub(super) target: Result<Target, String>,
    runtime: Runtime,
}

/// This host's turn. It is renewed until it is dropped.
pub(super) struct Claim<'a> {
    quorum: &'a Quorum,
    key: String,
    renewal: tokio::task::JoinHandle<()>,
}

impl Quorum {
    pub(super) fn new(target: Result<Target, String>) -> Result<Self, String> {
        Ok(Self { target, runtime: Runtime::new().map_err(|error| error.to_string())? })
    }

    pub(super) fn run(&self, command: &Value) -> Result<Bytes, String> {
        output(command, self.runtime.block_on(send(self.target.clone()?, command))?)
    }

    /// Like [`Self::query`], but returns `None` if the monitor does not know the command.
    pub(super) fn query_if_known(&self, prefix: &str) -> Result<Option<Value>, String> {
        let command = json!({"prefix": prefix, "format": "json"});
        match self.runtime.block_on(send(self.target.clone()?, &command))? {
            reply if reply.code == -Errno::INVAL.raw_os_error() => Ok(None),
            reply => parse_output(&output(&command, reply)?).map(Some),
        }
    }

    pub(super) fn query(&self, prefix: &str) -> Result<Value, String> {
        parse_output(&self.run(&json!({"prefix": prefix, "format": "json"}))?)
    }

    /// Waits until no other host is switching. Returns the claim, and `quorum_status` as of then.
    pub(super) fn take_turn(&self, name: &str) -> Result<(Claim<'_>, Value), String> {
        let mut seen = BTreeMap::new();
        loop {
            if self.live_claims(&mut seen, "")? == 0 {
                let (start, claim) = (Instant::now(), self.claim(name)?);
                if self.live_claims(&mut seen, &claim.key)? == 0 {
                    let status = self.query("quorum_status")?;
                    if start.elapsed() < CLAIM_USABLE {
                        return Ok((claim, status));
                    }
                }
            }
            std::thread::sleep(Duration::from_millis(rand::random_range(500..4000)));
        }
    }

    fn claim(&self, name: &str) -> Result<Claim<'_>, String> {
        // Each attempt has its own key, because ceph-mon may apply a resent removal late.
        let key = format!("{CLAIMS}{name}/{:016x}", rand::random::<u64>());
        let (target, mut write) =
            (self.target.clone()?, json!({"prefix": "config-key set", "key": key, "val": "0"}));
        self.run(&write)?;
        let renewal = self.runtime.spawn(async move {
            for count in 1..u64::MAX {
                tokio::time::sleep(RENEW_INTERVAL).await;
                write["val"] = count.to_string().into();
                let _no_quorum = send(target.clone(), &write).await;
            }
        });
        Ok(Claim { quorum: self, key, renewal })
    }

    /// Counts the claims other than `own`, and removes expired ones. `seen` has each one's value, and since when.
    fn live_claims(&self, seen: &mut BTreeMap<String, (Value, Instant)>, own: &str) -> Result<usize, String> {
        let asked = Instant::now();
        let claims = parse_output(&self.run(&json!({"prefix": "config-key dump", "key": CLAIMS}))?)?;
        let mut live = 0;
        for (key, value) in claims.as_object().into_iter().flatten().filter(|(key, _)| *key != own) {
            let (known, since) = seen.entry(key.clone()).or_insert_with(|| {
                let (name, expiry) =
                    (key.split('/').nth(1).unwrap_or_default().escape_debug(), CLAIM_EXPIRY.as_secs());
                println!("waiting for the switch of mon.{name}, or for {expiry} s if that was interrupted");
                (Value::Null, asked)
            });
            if known != value {
                (*known, *since) = (value.clone(), Instant::now());
            }
            match asked.saturating_duration_since(*since) < CLAIM_EXPIRY {
                true => live += 1,
                false => drop(self.run(&json!({"prefix": "config-key rm", "key": key}))?),
            }
        }
        Ok(live)
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.renewal.abort();
        let _expires = self.quorum.run(&json!({"prefix": "config-key rm", "key": self.key}));
    }
}

async fn send(target: Target, command: &Value) -> Result<CommandReply, String> {
    let reply = async { Client::open(target).await?.command(command.to_string(), Bytes::new()).await };
    let reply = tokio::time::timeout(COMMAND_TIMEOUT, reply).await;
    reply.map_err(|_| "the monitors have no quorum")?.map_err(|error| error.to_string())
}

fn output(command: &Value, reply: CommandReply) -> Result<Bytes, String> {
    match reply.code {
        0 => Ok(reply.output),
        _ => Err(format!(
            "`ceph {}` failed: {}",
            command["prefix"].as_str().unwrap_or_default(),
            reply.message
        )),
    }
}

/// Returns the monitors in a `quorum_status`, and whether each is in the quorum.
pub(super) fn members(status: &Value) -> Vec<(&str, bool)> {
    let names =
        status["monmap"]["mons"].as_array().into_iter().flatten().filter_map(|mon| mon["name"].as_str());
    names
        .map(|name| {
            (name, status["quorum_names"].as_array().is_some_and(|all| all.iter().any(|it| it == name)))
        })
        .collect()
}

/// Fails if stopping this monitor would cost the quorum, or could make stretch mode fail a site.
pub(super) fn check_spare(status: &Value, name: &str) -> Result<(), String> {
    let all = members(status);
    let absent: Vec<_> =
        all.iter().filter(|(other, is_in)| !is_in && *other != name).map(|it| it.0).collect();
    let has_majority = all.len().saturating_sub(absent.len() + 1) > all.len() / 2;
    match (has_majority, absent.is_empty()) {
        (true, true) => Ok(()),
        (true, false) if status["monmap"]["stretch_mode"] != true => Ok(()),
        (false, true) => Err(format!("a cluster of {} has no quorum while mon.{name} is stopped", all.len())),
        (_, false) => Err(format!(
            "the quorum cannot spare mon.{name} while mon.{} is out of it",
            absent.join(", mon.")
        )),
    }
}

/// Fails if two other members of the quorum have lost each other, by the output of `connection scores dump`.
pub(super) fn check_links(status: &Value, name: &str, scores: &str) -> Result<(), String> {
    // Up to Ceph 17 its objects repeat their keys, so a JSON parser would drop reports.
    let words: Vec<_> = scores
        .split(|c: char| c.is_whitespace() || "\":,{}".contains(c))
        .filter(|it| !it.is_empty())
        .collect();
    let (all, mut lost, mut link) = (members(status), BTreeSet::new(), (None, None));
    let other =
        |rank: &str| all.get(rank.parse::<usize>().ok()?).filter(|it| it.1 && it.0 != name).map(|it| it.0);
    for pair in words.windows(2) {
        match pair {
            ["rank", rank] => link.0 = other(rank),
            ["peer_rank", rank] => link.1 = other(rank),
            ["peer_alive", "false"] => lost.extend(link.0.zip(link.1)),
            _ => {}
        }
    }
    match lost.iter().find(|(one, other)| one < other && lost.contains(&(other, one))) {
        Some((one, other)) => Err(format!(
            "the quorum cannot spare mon.{name} while mon.{one} and mon.{other} do not reach each other"
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_monitor_can_be_spared_if_a_majority_remains() {
        for (all, quorum, is_stretched, is_spare) in [
            ("a", "a", false, false),
            ("ab", "ab", false, false),
            ("abc", "abc", false, true),
            ("abc", "ab", false, false),
            ("abc", "bc", false, true),
            ("abcd", "abc", false, false),
            ("abcde", "abcd", false, true),
            ("abcde", "acde", true, false),
        ] {
            let mons: Vec<_> = all.chars().map(|name| json!({"name": name})).collect();
            let status = json!({"quorum_names": Vec::from_iter(quorum.chars()), "monmap": {"mons": mons, "stretch_mode": is_stretched}});
            assert_eq!(check_spare(&status, "a").is_ok(), is_spare, "{quorum} of {all}");
        }
    }
}

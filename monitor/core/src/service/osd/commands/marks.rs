//! Commands that mark OSDs in, out, down or stopped, and set their override weight and primary affinity.

use std::collections::BTreeMap;

use mon_osdmap::OsdId;
use mon_osdmap::osd::{FixedWeight, Osd, OsdState};
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::{OsdSelection, existing_osd, parse_osd_list, require_firefly};
use crate::command::lenient;
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::osd::epoch::pending::{changed, request_epoch};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, log};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd in", "mark OSDs in, so that PGs map to them", mark_in),
    write("osd out", "mark OSDs out, so that their PGs move to other OSDs", mark_out),
    write("osd down", "mark OSDs down; running OSDs boot again", mark_down),
    write("osd stop", "tell OSD daemons to shut down", stop),
    write("osd reweight", "set the override weight of an OSD, from 0 to 1", reweight),
    write(
        "osd reweightn",
        "set the override weights of several OSDs, as JSON: {ID: \"weight times 65536\"}",
        reweight_many,
    ),
    write("osd primary-affinity", "set the primary affinity of an OSD, from 0 to 1", primary_affinity),
];

/// The result for one OSD of a list.
enum Outcome {
    Changed(String),
    /// The OSD is already in that state. The message is omitted for `all`.
    Unchanged(String),
}

/// Applies `mark` to each listed OSD, and continues past invalid IDs.
fn for_each_osd(
    round: &mut Round<'_>,
    call: &Call,
    mut mark: impl FnMut(&mut Round<'_>, OsdId, Osd) -> Outcome,
) -> Result<Prepared, Failure> {
    let (all, list) = match parse_osd_list(round, call) {
        OsdSelection::All(all) => (true, all.into_iter().map(Ok).collect()),
        OsdSelection::Listed(list) => (false, list),
    };
    let (mut text, mut has_bad, mut has_changed) = (String::new(), false, false);
    for named in list {
        let id = match named {
            Ok(id) => id,
            Err(bad) => {
                text += &bad;
                has_bad = true;
                continue;
            }
        };
        let Some(osd) = round.next_osdmap().osd(id).filter(Osd::exists) else {
            text += &format!("osd.{id} does not exist. ");
            continue;
        };
        match mark(round, id, osd) {
            Outcome::Changed(message) => {
                text += &message;
                has_changed = true;
            }
            Outcome::Unchanged(message) if !all => text += &message,
            Outcome::Unchanged(_) => {}
        }
    }
    let reply = match has_bad {
        true => CommandReply::refused(Errno::EINVAL, text),
        false => CommandReply::done(text),
    };
    if has_changed {
        request_epoch(round);
        return Ok(Prepared::changed(reply));
    }
    Ok(Prepared::unchanged(reply))
}

fn mark_out(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    for_each_osd(round, call, |round, id, osd| {
        if !osd.is_in() {
            return Outcome::Unchanged(format!("osd.{id} is already out. "));
        }
        let mut map = round.next_osdmap();
        map.set_weight(id, FixedWeight::ZERO);
        let mut xinfo = osd.xinfo;
        xinfo.old_weight = osd.weight;
        map.next.new_xinfo.insert(id, xinfo);
        let state = match round.live.osd.down_since.get(&id).filter(|_| !osd.is_up()) {
            Some(timer) => {
                format!(
                    "after it was down for {} seconds",
                    round.now.mono.saturating_sub(timer.since).as_secs()
                )
            }
            None => "while it was still marked up".into(),
        };
        let text = format!("Client {} marked osd.{id} out, {state}", call.requester.entity);
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        Outcome::Changed(format!("marked out osd.{id}. "))
    })
}

fn mark_in(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    for_each_osd(round, call, |round, id, osd| {
        if osd.is_in() {
            return Outcome::Unchanged(format!("osd.{id} is already in. "));
        }
        let mut map = round.next_osdmap();
        let mut xinfo = osd.xinfo;
        if xinfo.old_weight == FixedWeight::ZERO {
            map.set_weight(id, FixedWeight::ONE);
        } else {
            map.set_weight(id, xinfo.old_weight);
            xinfo.old_weight = FixedWeight::ZERO;
            map.next.new_xinfo.insert(id, xinfo);
        }
        Outcome::Changed(format!("marked in osd.{id}. "))
    })
}

fn mark_down(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let is_dead = call.arguments.switch("definitely_dead");
    let mut marked_dead = false;
    let prepared = for_each_osd(round, call, |round, id, osd| {
        let mut map = round.next_osdmap();
        if is_dead {
            let mut xinfo = osd.xinfo;
            xinfo.dead_epoch = map.next.epoch;
            map.next.new_xinfo.insert(id, xinfo);
            marked_dead = true;
        }
        match map.change_state(id, OsdState::default(), OsdState::UP) {
            true => Outcome::Changed(format!("marked down osd.{id}. ")),
            false => Outcome::Unchanged(format!("osd.{id} is already down. ")),
        }
    })?;
    Ok(match prepared {
        Prepared::Unchanged(answer) if marked_dead => {
            request_epoch(round);
            Prepared::Changed(answer)
        }
        prepared => prepared,
    })
}

fn stop(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    for_each_osd(round, call, |round, id, osd| {
        if osd.state.contains(OsdState::STOP) {
            return Outcome::Unchanged(format!("osd.{id} is already stopped. "));
        }
        round.next_osdmap().change_state(id, OsdState::STOP, OsdState::UP);
        Outcome::Changed(format!("stop {}osd.{id}. ", if osd.is_up() { "" } else { "down " }))
    })
}

/// Parses the `weight` argument. Returns it as given and as a fixed-point value.
fn parse_weight(call: &Call) -> Result<(f64, FixedWeight), Failure> {
    let weight = call.arguments.float("weight").unwrap_or_default();
    if weight < 0.0 {
        return Err(Failure::refused(Errno::EINVAL, "weight must be >= 0"));
    }
    Ok((weight, FixedWeight((weight * f64::from(FixedWeight::ONE.0)) as u32)))
}

fn reweight(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (weight, share) = parse_weight(call)?;
    let id = existing_osd(round, call, "id")?;
    round.next_osdmap().set_weight(id, share);
    Ok(changed(round, format!("reweighted osd.{id} to {weight} ({:x})", share.0)))
}

fn reweight_many(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = call.arguments.text("weights").unwrap_or_default();
    let refused = |errno| Failure::refused(errno, format!("unable to parse 'weights' value '{text}'"));
    // The manager writes it with single quotes, for `osd reweight-by-utilization` and the balancer.
    let weights: BTreeMap<String, serde_json::Value> =
        lenient::parse(text.replace('\'', "\"").as_bytes()).map_err(|_| refused(Errno::EINVAL))?;
    let mut all = Vec::new();
    for (id, weight) in &weights {
        let id = id.parse().map(OsdId).map_err(|_| refused(Errno::EINVAL))?;
        if !round.next_osdmap().exists(id) {
            return Err(refused(Errno::ENOENT));
        }
        // ceph-mon parses only the leading integer of the text.
        let digits = |text: &str| text.chars().take_while(char::is_ascii_digit).collect::<String>();
        let weight = weight.as_str().and_then(|text| digits(text).parse().ok());
        all.push((id, FixedWeight(weight.ok_or_else(|| refused(Errno::EINVAL))?)));
    }
    all.into_iter().for_each(|(id, weight)| round.next_osdmap().set_weight(id, weight));
    Ok(changed(round, ""))
}

fn primary_affinity(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (weight, share) = parse_weight(call)?;
    require_firefly(round, "primary-affinity")?;
    let id = existing_osd(round, call, "id")?;
    round.next_osdmap().next.new_primary_affinity.insert(id, share);
    // ceph-mon prints the value between an 8 and a 2, which are stray format flags.
    Ok(changed(round, format!("set osd.{id} primary-affinity to {weight} (8{}2)", share.0)))
}

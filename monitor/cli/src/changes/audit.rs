//! Finds the commands behind OSD map epochs in the audit log. The log names no epochs, so they are matched by time.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use serde_json::Value;

use super::cluster::items;

/// A command that changed a map.
#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Audited {
    pub(super) user: String,
    pub(super) command: String,
    /// When the leader received it, since 1970. Its epoch is the first that is not older.
    #[serde(skip)]
    pub(super) dispatched: Duration,
    #[serde(skip)]
    pub(super) finished: Duration,
}

/// Returns the finished commands that concern OSDs, from the JSON of `ceph log last`.
pub(super) fn parse(log: &Value) -> Vec<Audited> {
    let (mut dispatched, mut finished) = (BTreeMap::new(), Vec::new());
    for entry in items(log) {
        let Some((time, user, command, outcome)) = parse_entry(entry) else { continue };
        let key = (user, command);
        if outcome.ends_with("dispatch") {
            dispatched.insert(key, time);
        } else if outcome.ends_with("finished")
            && (key.1.starts_with("osd ") || key.1.contains("stretch_mode"))
        {
            let (dispatched, (user, command)) = (dispatched.remove(&key).unwrap_or(time), key);
            finished.push(Audited { user, command, dispatched, finished: time });
        }
    }
    finished
}

fn parse_entry(entry: &Value) -> Option<(Duration, String, String, &str)> {
    let time = entry["stamp"].as_str()?.parse::<jiff::Timestamp>().ok()?.as_duration().try_into().ok()?;
    let (sender, rest) = entry["message"].as_str()?.split_once("' cmd=")?;
    let user = sender.split_once("entity='")?.1.to_owned();
    let (start, end) = (rest.find('{')?, rest.rfind('}')?);
    Some((time, user, format_command(&serde_json::from_str(rest.get(start..=end)?).ok()?)?, &rest[end..]))
}

/// Formats a command's JSON as a command line. Clients send the arguments in the order of the signature.
fn format_command(command: &Value) -> Option<String> {
    let word = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut words = vec![command["prefix"].as_str()?.to_owned()];
    for (name, value) in command.as_object()? {
        match value {
            _ if ["prefix", "format", "target"].contains(&name.as_str()) => {}
            Value::Bool(is_set) => words.extend(is_set.then(|| format!("--{}", name.replace('_', "-")))),
            Value::Array(values) => words.extend(values.iter().map(word)),
            other => words.push(word(other)),
        }
    }
    Some(words.join(" "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_lines_of_every_release_are_read() {
        let out = r#"{"prefix": "osd out", "ids": ["1", "2"], "yes_i_really_mean_it": true}"#;
        let entry = |second: u32, text: String| {
            let message = format!("from='client.? 10.0.0.1:0/7' entity='client.admin' cmd={text}");
            json!({"stamp": format!("1970-01-01T01:00:0{second}.000000+0100"), "message": message})
        };
        let log = json!([
            entry(1, format!("[{out}]: dispatch")),
            entry(2, format!("'[{out}]': finished")),
            entry(3, format!("{out} : dispatch")),
            entry(4, format!("'[{out}]': finished")),
            entry(5, format!("[{out}]:  access denied")),
            entry(6, r#"'[{"prefix": "auth rm", "entity": "client.x"}]': finished"#.into()),
            entry(7, "} {".into()),
        ]);
        let audited = |dispatched, finished| Audited {
            user: "client.admin".into(),
            command: "osd out 1 2 --yes-i-really-mean-it".into(),
            dispatched: Duration::from_secs(dispatched),
            finished: Duration::from_secs(finished),
        };
        assert_eq!(parse(&log), [audited(1, 2), audited(3, 4)]);
    }
}

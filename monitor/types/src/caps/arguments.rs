//! Conversion of command arguments to the text that `allow command ... with` constraints compare.

use std::collections::BTreeMap;

use serde_json::Value;

/// Returns every argument as text. The caps that a command grants (`"caps": ["mon", "allow r"]`) become one
/// argument per service, such as `caps_mon`. The bootstrap profiles use these to restrict the keys that they may
/// create. A service that is named twice with different caps has no argument, and so meets no constraint: which
/// entry is stored depends on the command and the release.
#[must_use]
pub fn arguments<'a>(
    command: impl IntoIterator<Item = (impl AsRef<str>, &'a Value)>,
) -> BTreeMap<String, String> {
    let mut arguments = BTreeMap::new();
    for (name, value) in command {
        let name = name.as_ref();
        if let ("caps", Value::Array(all)) = (name, value) {
            let words: Vec<_> = all.iter().filter_map(Value::as_str).collect();
            if words.len() == all.len() && words.len().is_multiple_of(2) {
                arguments.extend(caps_arguments(&words));
                continue;
            }
        }
        let Some(text) = text_of(value) else { continue };
        // A `caps_mon` argument from the client is ignored: it does not describe what the command grants.
        if !name.starts_with("caps_") {
            arguments.insert(name.to_owned(), text);
        }
    }
    arguments
}

/// Returns `caps_SERVICE` for each service whose entries in `words` all agree.
fn caps_arguments(words: &[&str]) -> Vec<(String, String)> {
    let mut agreed: BTreeMap<&str, Option<&str>> = BTreeMap::new();
    for pair in words.chunks_exact(2) {
        let text = Some(pair[1]);
        let known = agreed.entry(pair[0]).or_insert(text);
        if *known != text {
            *known = None;
        }
    }
    agreed
        .into_iter()
        .filter_map(|(service, text)| Some((format!("caps_{service}"), text?.to_owned())))
        .collect()
}

/// Formats a value as ceph-mon does for the comparison: `1` for true, `[a,b]` for a list.
fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(on) => Some(u8::from(*on).to_string()),
        Value::Number(number) if number.is_f64() => number.as_f64().map(|number| number.to_string()),
        Value::Number(number) => Some(number.to_string()),
        Value::Array(all) => {
            let items = all.iter().map(text_of).collect::<Option<Vec<_>>>()?;
            Some(format!("[{}]", items.join(",")))
        }
        Value::Null | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::{Access, MonCap, Request};
    use super::*;
    use crate::release::Release;

    fn allows(profile: &str, command: &Value) -> bool {
        let cap: MonCap = format!("allow profile {profile}").parse().unwrap();
        cap.allows(&Request {
            entity: &format!("client.{profile}").parse().unwrap(),
            service: "auth",
            command: "auth get-or-create",
            args: &arguments(command.as_object().unwrap()),
            need: Access::ALL,
            addr: None,
            release: Release::Tentacle,
        })
    }

    /// The commands that the Ceph manual, ceph-deploy and ceph-volume run with these keys.
    #[test]
    fn bootstrap_keys_create_only_their_daemons_keys() {
        let rbd = ["mon", "profile rbd", "osd", "profile rbd pool=vms, profile rbd-read-only"];
        for (profile, entity, caps) in [
            ("bootstrap-mds", "mds.x", &["osd", "allow rwx", "mds", "allow", "mon", "allow profile mds"][..]),
            ("bootstrap-mgr", "mgr.x", &["mon", "allow profile mgr", "osd", "allow *", "mds", "allow *"]),
            ("bootstrap-rgw", "client.rgw.x", &["osd", "allow rwx", "mon", "allow rw"]),
            ("bootstrap-rbd", "client.x", &rbd),
            ("bootstrap-rbd-mirror", "client.x", &["mon", "profile rbd-mirror", "osd", "profile rbd"]),
        ] {
            let command = |entity: &str, caps: &[&str]| json!({"entity": entity, "caps": caps});
            assert!(allows(profile, &command(entity, caps)), "{profile}");
            assert!(!allows(profile, &command("osd.1", caps)), "{profile}");
            assert!(!allows(profile, &command(entity, &["mon", "allow *", "osd", "allow *"])), "{profile}");
            assert!(!allows(profile, &command(entity, &[])), "{profile}");
        }
    }

    #[test]
    fn client_supplied_caps_mon_argument_is_ignored() {
        let claimed = json!({"entity": "mgr.x", "caps_mon": "allow profile mgr", "caps": ["mon", "allow *"]});
        assert!(!allows("bootstrap-mgr", &claimed));
        let odd = json!({"entity": "mgr.x", "caps_mon": "allow profile mgr", "caps": ["mon"]});
        assert!(!allows("bootstrap-mgr", &odd));
    }

    #[test]
    fn arguments_are_compared_in_text() {
        let command = json!({
            "id": 3, "sure": true, "who": "x", "words": ["a", "b"], "no": null, "caps": ["mon"], "ids": ["1", 2],
            "weight": 1.0,
        });
        let texts = arguments(command.as_object().unwrap());
        let shown: Vec<_> = texts.iter().map(|(name, text)| format!("{name}={text}")).collect();
        assert_eq!(shown, ["caps=[mon]", "id=3", "ids=[1,2]", "sure=1", "weight=1", "who=x", "words=[a,b]"]);
    }
}

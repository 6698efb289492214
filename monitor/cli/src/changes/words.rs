//! Converts a `ceph` command line to the JSON that a monitor takes, by the signatures of the cluster's release.

use std::path::Path;

use bytes::Bytes;
use mon_core::command::signature::{Kind, Param};
use mon_core::command::table::{CommandDesc, Flags, Table};
use mon_types::release::Release;
use serde_json::{Map, Value};

/// A command with its input.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) command: Value,
    pub(super) input: Bytes,
    /// The start of an error message, such as `line 3: `.
    pub(super) place: String,
}

/// The manager checks whether the OSD is safe to destroy, and then sends these to a monitor with the suffix `-actual`.
const VIA_MANAGER: [&str; 2] = ["osd purge", "osd destroy"];
/// The first words of the commands that can change the OSD map, or an option that such a command reads.
const PREVIEWED: [&str; 6] = ["osd ", "pg ", "fs ", "mds ", "config set", "config rm"];
/// The commands for stretch mode. They need every member of the monmap.
const STRETCH: [&str; 4] =
    ["mon enable_stretch_mode", "mon disable_stretch_mode", "mon set_location", "mon set election_strategy"];

/// Splits a file into the words of its commands, each with its place.
pub(super) fn split_lines(bytes: &[u8]) -> Result<Vec<(String, Vec<String>)>, String> {
    let text = std::str::from_utf8(bytes).map_err(|error| format!("the commands are not UTF-8: {error}"))?;
    let (mut lines, mut rest) = (Vec::new(), (1..).zip(text.trim_start_matches('\u{feff}').lines()));
    while let Some((number, first)) = rest.next() {
        let (place, mut line) = (format!("line {number}: "), first.to_owned());
        while line.ends_with('\\')
            && !line.contains('#')
            && let Some((_, next)) = rest.next()
        {
            line.pop();
            line += next;
        }
        for command in split_commands(&line).map_err(|why| format!("{place}{why}"))? {
            let mut words =
                shlex::split(command).ok_or_else(|| format!("{place}a quote or an escape is not closed"))?;
            if words.first().is_some_and(|word| word == "sudo") {
                words.remove(0);
            }
            if words.first().is_some_and(|word| !matches!(word.as_str(), "set" | "wait" | "sleep" | "echo")) {
                lines.push((place.clone(), words));
            }
        }
    }
    if lines.is_empty() { Err("the file has no command".into()) } else { Ok(lines) }
}

/// Splits a line at `;`, `&` and `&&` outside quotes and comments. Rejects what only a shell could evaluate.
fn split_commands(line: &str) -> Result<Vec<&str>, String> {
    let (mut commands, mut start, mut quote, mut chars) = (Vec::new(), 0, None, line.char_indices());
    while let Some((at, c)) = chars.next() {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (None | Some('"'), '\\') => _ = chars.next(),
            (None, '"' | '\'') => quote = Some(c),
            (None, '#') if at == start || line[..at].ends_with([' ', '\t']) => break,
            (None, ';' | '&') => commands.push(&line[std::mem::replace(&mut start, at + 1)..at]),
            (None, '|' | '<' | '>' | '{') | (None | Some('"'), '$' | '`') => {
                return Err(format!(
                    "`{c}` needs a shell: write the command out, or put the argument in single quotes"
                ));
            }
            _ => {}
        }
    }
    commands.push(&line[start..]);
    Ok(commands)
}

impl Request {
    pub(super) fn new(command: Value) -> Self {
        Self { command, input: Bytes::new(), place: String::new() }
    }

    pub(super) fn needs_monmap(&self) -> bool {
        STRETCH.iter().any(|prefix| self.command["prefix"] == *prefix)
    }

    /// Parses the words of a command, which may start with `ceph`.
    pub(super) fn parse(release: Release, place: &str, words: &[String]) -> Result<Self, String> {
        let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
        if words.first().is_some_and(|word| word.rsplit('/').next() == Some("ceph")) {
            words.remove(0);
        }
        let mut input = Bytes::new();
        if let Some(position) = words.iter().position(|word| ["-i", "--in-file"].contains(word)) {
            let path = words.get(position + 1).ok_or("-i needs a file")?;
            input = super::read_input(Path::new(path)).map_err(|error| error.message)?.into();
            words.drain(position..position + 2);
        }
        let (desc, mut command) = match_command(Table::for_release(release), &words)?;
        let mut prefix = desc.signature.prefix();
        if VIA_MANAGER.contains(&prefix.as_str()) {
            prefix += "-actual";
            command.insert("yes_i_really_mean_it".into(), true.into());
        } else if !desc.perm.contains('w') {
            return Err(format!("`ceph {prefix}` changes nothing"));
        } else if desc.flags.contains(Flags::MGR) {
            return Err(format!("`ceph {prefix}` runs in the manager, and cannot be previewed"));
        } else if !PREVIEWED.iter().chain(&STRETCH).any(|start| prefix.starts_with(start)) {
            return Err(format!("`ceph {prefix}` cannot be previewed: it does not change the OSD map"));
        }
        command.insert("prefix".into(), prefix.into());
        Ok(Self { command: command.into(), input, place: place.into() })
    }
}

/// Returns the command with the longest name that matches, and its arguments.
fn match_command<'a>(
    table: &'a Table,
    words: &[&str],
) -> Result<(&'a CommandDesc, Map<String, Value>), String> {
    let is_named = |desc: &&CommandDesc| {
        let name = &desc.signature.words;
        !desc.flags.contains(Flags::OBSOLETE) && words.get(..name.len()).is_some_and(|start| name == start)
    };
    let mut candidates: Vec<_> = table.commands().iter().filter(is_named).collect();
    candidates
        .sort_by_key(|desc| std::cmp::Reverse((desc.signature.words.len(), desc.signature.params.len())));
    let mut first_error = None;
    for desc in candidates {
        match match_arguments(&desc.signature.params, &words[desc.signature.words.len()..]) {
            Ok(arguments) => return Ok((desc, arguments)),
            Err(why) => {
                first_error.get_or_insert_with(|| format!("`ceph {}`: {why}", desc.signature.prefix()));
            }
        }
    }
    Err(first_error.unwrap_or_else(|| format!("`ceph {}` is no command of the monitors", words.join(" "))))
}

fn match_arguments(params: &[Param], words: &[&str]) -> Result<Map<String, Value>, String> {
    let mut arguments = Map::new();
    let positional = take_named(params, words, &mut arguments)?;
    let (mut rest, mut skipped) = (positional.as_slice(), None);
    for param in params.iter().filter(|param| param.positional) {
        while param.repeated || !arguments.contains_key(&param.name) {
            let [word, others @ ..] = rest else { break };
            match add(param, word, false, &mut arguments) {
                Ok(()) => (rest, skipped) = (others, None),
                Err(why) if param.required && !arguments.contains_key(&param.name) => return Err(why),
                Err(why) => {
                    skipped.get_or_insert(why);
                    break;
                }
            }
        }
    }
    if let [word, ..] = rest {
        return Err(skipped.unwrap_or_else(|| format!("unexpected argument '{word}'")));
    }
    match params.iter().find(|param| param.required && !arguments.contains_key(&param.name)) {
        Some(param) => Err(format!("the argument '{}' is missing", param.name)),
        None => Ok(arguments),
    }
}

/// Adds the arguments of the forms `--NAME=VALUE`, `--NAME VALUE` and `--SWITCH`. Returns the other words.
fn take_named<'a>(
    params: &[Param],
    words: &[&'a str],
    arguments: &mut Map<String, Value>,
) -> Result<Vec<&'a str>, String> {
    let (mut positional, mut words) = (Vec::new(), words.iter().copied());
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix("--") else {
            positional.push(word);
            continue;
        };
        // Older signatures have a choice with one value instead of a switch.
        if let Some(param) = params.iter().find(|param| param.choices.iter().any(|choice| choice == word)) {
            add(param, word, true, arguments)?;
            continue;
        }
        let (name, value) = flag.split_once('=').map_or((flag, None), |(name, value)| (name, Some(value)));
        let param = params.iter().find(|param| param.name == name.replace('-', "_"));
        let param = param.ok_or_else(|| format!("unexpected argument '{word}'"))?;
        let value = value.or_else(|| if param.kind == Kind::Bool { Some("true") } else { words.next() });
        add(param, value.ok_or_else(|| format!("{word} needs a value"))?, true, arguments)?;
    }
    Ok(positional)
}

fn add(param: &Param, word: &str, is_named: bool, arguments: &mut Map<String, Value>) -> Result<(), String> {
    if !param.repeated {
        arguments.insert(param.name.clone(), parse_value(param, word)?);
        return Ok(());
    }
    let is_split = is_named || type_name(param) != "CephString";
    let parts = if is_split { word.split(',').collect() } else { vec![word] };
    let values = parts.into_iter().map(|part| parse_value(param, part)).collect::<Result<Vec<_>, _>>()?;
    if let Value::Array(list) = arguments.entry(&param.name).or_insert_with(|| Value::Array(Vec::new())) {
        list.extend(values);
    }
    Ok(())
}

fn type_name(param: &Param) -> &str {
    param.attributes.get("type").map_or("", String::as_str)
}

fn parse_value(param: &Param, word: &str) -> Result<Value, String> {
    let is_in_range =
        |number: f64| number.is_finite() && param.range.is_none_or(|range| range.contains(number));
    let value = match param.kind {
        Kind::Int => word.parse::<i64>().ok().filter(|number| is_in_range(*number as f64)).map(Value::from),
        Kind::Float => word.parse::<f64>().ok().filter(|number| is_in_range(*number)).map(Value::from),
        Kind::Osd => word.strip_prefix("osd.").unwrap_or(word).parse::<u32>().ok().map(Value::from),
        Kind::Bool => match word.to_lowercase().as_str() {
            "true" | "1" => Some(true.into()),
            "false" | "0" => Some(false.into()),
            _ => None,
        },
        Kind::Choices => param.choices.iter().any(|choice| choice == word).then(|| word.into()),
        Kind::Text if type_name(param) == "CephUUID" => uuid::Uuid::parse_str(word).ok().map(|_| word.into()),
        Kind::Text => param.allows_characters(word).then(|| word.into()),
    };
    value.ok_or_else(|| format!("'{word}' is not a valid {}", param.name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(release: Release, line: &str) -> Result<Value, String> {
        Request::parse(release, "", &shlex::split(line).unwrap()).map(|request| request.command)
    }

    #[test]
    fn commands_are_parsed_as_by_the_ceph_cli() {
        let sure = "yes_i_really_mean_it";
        for (line, prefix, mut expected) in [
            ("ceph osd out 1 osd.2", "osd out", json!({"ids": ["1", "osd.2"]})),
            ("osd reweight osd.3 0.5", "osd reweight", json!({"id": 3, "weight": 0.5})),
            (
                "osd pg-upmap-items 1.f 1,2 osd.3 4",
                "osd pg-upmap-items",
                json!({"pgid": "1.f", "id": [1, 2, 3, 4]}),
            ),
            ("osd crush set 7", "osd crush set", json!({"prior_version": 7})),
            (
                "osd crush set 7 1 host=a",
                "osd crush set",
                json!({"id": 7, "weight": 1.0, "args": ["host=a"]}),
            ),
            (
                "osd pool create a erasure fast --size=5 --autoscale-mode off",
                "osd pool create",
                json!({"pool": "a", "pool_type": "erasure", "erasure_code_profile": "fast", "size": 5, "autoscale_mode": "off"}),
            ),
            (
                "osd pool set a size 1 --yes-i-really-mean-it",
                "osd pool set",
                json!({"pool": "a", "var": "size", "val": "1", sure: true}),
            ),
            (
                "osd blocklist add 10.0.0.1",
                "osd blocklist",
                json!({"blocklistop": "add", "addr": "10.0.0.1"}),
            ),
            ("osd blocklist clear", "osd blocklist clear", json!({})),
            ("osd purge 4", "osd purge-actual", json!({"id": 4, sure: true})),
        ] {
            expected["prefix"] = prefix.into();
            for release in [Release::Pacific, Release::Reef, Release::Tentacle] {
                assert_eq!(parse(release, line).as_ref(), Ok(&expected), "{release}: {line}");
            }
        }
    }

    #[test]
    fn an_invalid_command_is_named() {
        for (line, expected) in [
            ("", "is no command"),
            ("osd outt 1", "`ceph osd outt 1` is no command"),
            ("osd out", "the argument 'ids' is missing"),
            ("osd reweight 1 1.5", "'1.5' is not a valid weight"),
            ("osd reweight 1 nan", "'nan' is not a valid weight"),
            ("osd reweight 1 1 1", "unexpected argument '1'"),
            ("osd out 1 --force", "unexpected argument '--force'"),
            ("osd pool create a --size", "--size needs a value"),
            ("osd setcrushmap -i", "-i needs a file"),
            ("osd tree", "changes nothing"),
            ("osd reweight-by-utilization", "runs in the manager"),
            ("mon rm a", "cannot be previewed"),
        ] {
            let error = parse(Release::Tentacle, line).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }

    #[test]
    fn a_file_may_have_comments_and_come_from_windows() {
        let lines = split_lines("\u{feff}# drain\r\n\r\nosd out 1 # first\r\n".as_bytes()).unwrap();
        assert_eq!(lines, [("line 3: ".into(), vec!["osd".into(), "out".into(), "1".into()])]);
        assert_eq!(split_lines(b"\nosd out '1").unwrap_err(), "line 2: a quote or an escape is not closed");
        assert_eq!(split_lines(b"# nothing").unwrap_err(), "the file has no command");
    }

    #[test]
    fn a_shell_script_is_split_into_its_commands_or_rejected() {
        let script = b"set -e\nsudo a 1; b ';' && c \\\n 2 & # d; e\nwait";
        let found: Vec<_> =
            split_lines(script).unwrap().into_iter().map(|(place, words)| place + &words.join(" ")).collect();
        assert_eq!(found, ["line 2: a 1", "line 2: b ;", "line 2: c 2"]);
        for line in ["a || b", "a \"$ID\"", "a >log"] {
            assert!(split_lines(line.as_bytes()).unwrap_err().contains("needs a shell"), "{line}");
        }
    }
}

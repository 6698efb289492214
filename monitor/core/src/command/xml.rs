//! XML output, converted from the command's JSON output.
//!
//! Ceph writes both through one interface. XML has two kinds of names that JSON lacks: of the root element, and of the
//! elements of a list. `xml_names` holds them, as monitors of 16, 18 and 20 write them.

use serde_json::Value;

use super::arguments::Arguments;
use super::xml_names;
use crate::command::reply::CommandReply;

/// Layout of XML.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    Line,
    /// One element per line, indented by one.
    Indented,
}

impl Layout {
    /// Returns the layout for a format, or `None` if the format is not XML.
    #[must_use]
    pub fn of(format: &str) -> Option<Self> {
        match format {
            "xml" => Some(Self::Line),
            "xml-pretty" => Some(Self::Indented),
            _ => None,
        }
    }

    /// Returns the layout for a command's `format` argument.
    #[must_use]
    pub fn of_argument(format: Option<&Value>) -> Option<Self> {
        format.and_then(Value::as_str).and_then(Self::of)
    }
}

/// Converts the reply to a command to the format that the client wants. `root` names the root element; without one the
/// output is returned unchanged.
pub(crate) fn reply(arguments: &Arguments, root: Option<&str>, reply: CommandReply) -> CommandReply {
    match (arguments.xml(), root) {
        (Some(layout), Some(root)) => convert_to_xml(root, layout, reply),
        _ => reply,
    }
}

/// Converts the reply to an admin socket command to XML if the client requested it.
#[must_use]
pub fn socket_reply(words: &str, format: Option<&Value>, reply: CommandReply) -> CommandReply {
    match Layout::of_argument(format) {
        Some(layout) => convert_to_xml(socket_root(words), layout, reply),
        None => reply,
    }
}

fn convert_to_xml(whole: &str, layout: Layout, reply: CommandReply) -> CommandReply {
    match serde_json::from_slice(&reply.output) {
        Ok(value @ (Value::Object(_) | Value::Array(_))) => {
            let mut writer = Writer { layout, path: Vec::new(), out: String::new() };
            writer.element(whole, &value);
            CommandReply { output: (writer.out.trim_end().to_owned() + "\n").into(), ..reply }
        }
        // A keyring, an encoded map or a single value is the same in every format.
        Ok(_) | Err(_) => reply,
    }
}

/// Returns the name of the root element for an admin socket command.
fn socket_root(words: &str) -> &str {
    match words {
        "git_version" => "version",
        "ops" | "dump_ops_in_flight" => "ops_in_flight",
        "dump_historic_ops" | "dump_historic_ops_by_duration" => "op_history",
        "dump_historic_slow_ops" => "OpHistory_slow_ops",
        "get_command_descriptions" => "command_descriptions",
        "perf dump"
        | "perf schema"
        | "counter dump"
        | "counter schema"
        | "perfcounters_dump"
        | "perfcounters_schema" => "perfcounter_collection",
        other => other,
    }
}

struct Writer<'a> {
    layout: Layout,
    path: Vec<&'a str>,
    out: String,
}

impl<'a> Writer<'a> {
    fn element(&mut self, name: &'a str, value: &'a Value) {
        // Ceph's XML is not always well-formed either: a version as a name keeps its parentheses.
        let tag = if name.ends_with(": ") { name.to_owned() } else { name.replace(' ', "_") };
        self.indent();
        self.out.extend(["<", &tag, ">"]);
        match value {
            Value::Null => {}
            Value::Bool(_) | Value::Number(_) => self.out.push_str(&value.to_string()),
            Value::String(text) => escape(text, &mut self.out),
            Value::Array(all) => self.write_children(name, |writer| {
                all.iter().for_each(|item| writer.element(xml_names::element(&writer.path, item), item));
            }),
            Value::Object(all) => self.write_children(name, |writer| {
                all.iter().for_each(|(name, value)| writer.element(name, value));
            }),
        }
        self.out.extend(["</", &tag, ">"]);
        self.end_line();
    }

    fn write_children(&mut self, name: &'a str, write: impl FnOnce(&mut Self)) {
        self.end_line();
        self.path.push(name);
        write(self);
        self.path.pop();
        self.indent();
    }

    fn indent(&mut self) {
        match self.layout {
            Layout::Line => {}
            Layout::Indented => self.out.extend(self.path.iter().map(|_| ' ')),
        }
    }

    fn end_line(&mut self) {
        match self.layout {
            Layout::Line => {}
            Layout::Indented => self.out.push('\n'),
        }
    }
}

fn escape(text: &str, out: &mut String) {
    for character in text.chars() {
        match character {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&apos;"),
            // ceph-mon does not escape tabs and newlines.
            other if other.is_ascii_control() && !"\t\n".contains(other) => {
                out.push_str(&format!("&#x{:02x};", u32::from(other)))
            }
            other => out.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_admin_socket_names_its_output_by_the_command() {
        let made = |words, format: Value, json: &'static str| {
            let reply = socket_reply(words, Some(&format), CommandReply::output(json));
            String::from_utf8(reply.output.to_vec()).unwrap()
        };
        let xml = "<log_flush></log_flush>\n";
        assert_eq!(made("log flush", "xml".into(), "{}"), xml);
        let ops = "<ops_in_flight><ops><op><age>1.5</age></op></ops></ops_in_flight>\n";
        assert_eq!(made("ops", "xml".into(), r#"{"ops":[{"age":1.5}]}"#), ops);
        assert_eq!(made("ops", "json".into(), "{}"), "{}");
    }
}

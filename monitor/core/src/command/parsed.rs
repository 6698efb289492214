//! Command parsing that needs only the command's text, and so can run outside the core.

use mon_types::message::{MMonCommand, Message, Payload};
use mon_types::release::Release;

use super::arguments::{Arguments, CommandError};
use super::limits::command_bytes;
use super::raw::RawCommand;
use super::table::{CommandDesc, Table};

/// A command that is a JSON object.
#[derive(Debug, Clone)]
pub struct Parsed {
    pub(crate) sent: RawCommand,
    /// The matching command description and the validated arguments.
    pub(crate) checked: Result<(&'static CommandDesc, Arguments), CommandError>,
}

/// Size limit for parsing ahead. A parsed command uses many times the memory of its text, and only the text is
/// accounted for while it is queued for the core.
const PARSE_AHEAD_BYTES_MAX: usize = 512;

impl Parsed {
    pub(crate) fn of(table: &'static Table, command: &MMonCommand) -> Result<Self, CommandError> {
        let sent = match &command.cmd[..] {
            [whole] => RawCommand::parse(whole),
            parts => RawCommand::parse(&parts.concat()),
        }?;
        Ok(Self { checked: table.check(&sent), sent })
    }

    /// Parses a short command, including one forwarded by a peon. Returns `None` for other messages, which the core
    /// parses itself.
    pub(crate) fn parse_ahead(release: Release, message: &Message) -> Option<Box<Self>> {
        let of_short = |message: &Message| {
            let Message::MonCommand(command) = message else { return None };
            let is_short = command_bytes(&command.cmd) <= PARSE_AHEAD_BYTES_MAX;
            is_short.then(|| Self::of(Table::for_release(release), command).ok().map(Box::new))?
        };
        match message {
            Message::Forward(forward) if forward.message.raw.kind == MMonCommand::KIND => {
                let is_small = forward.message.raw.payload_len() <= 2 * PARSE_AHEAD_BYTES_MAX;
                of_short(&is_small.then(|| forward.message.envelope().ok())??.message)
            }
            message => of_short(message),
        }
    }
}

#[cfg(test)]
mod tests {
    use mon_types::caps::MonCap;
    use mon_types::entity::{EntityInstanceName, EntityName};
    use mon_types::message::{EmbeddedMessage, MForward};

    use super::*;

    /// Returns the command prefix found by `parse_ahead`, and checks that it is the same when the command is
    /// forwarded.
    fn ahead(text: &str) -> Option<Result<String, CommandError>> {
        let command = Message::from(MMonCommand { cmd: vec![text.into()], ..Default::default() });
        let forward = MForward {
            tid: 7,
            client_type: 8,
            client_addrs: Default::default(),
            client_socket_addr: Default::default(),
            client_caps: MonCap::default(),
            message: EmbeddedMessage::new(EntityInstanceName { kind: 8, number: 1 }, &command.clone().into()),
            con_features: 0,
            entity_name: EntityName::mon(),
        };
        let [direct, forwarded] = [command, forward.into()].map(|message| {
            Parsed::parse_ahead(Release::Tentacle, &message)
                .map(|it| it.checked.map(|(desc, _)| desc.signature.prefix()))
        });
        assert_eq!(direct, forwarded);
        direct
    }

    #[test]
    fn short_commands_are_parsed_ahead() {
        let set = |value: &str| format!(r#"{{"prefix": "config-key set", "key": "k", "val": "{value}"}}"#);
        assert_eq!(ahead(&set("v")), Some(Ok("config-key set".into())));
        assert_eq!(ahead(r#"{"prefix": "what"}"#), Some(Err(CommandError::Unknown("what".into()))));
        assert_eq!(ahead(&set(&"v".repeat(PARSE_AHEAD_BYTES_MAX))), None);
        assert_eq!(ahead("no JSON"), None);
    }
}

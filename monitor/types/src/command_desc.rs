//! Command descriptions. An election's winner sends its table in VICTORY, so that the whole quorum knows the same
//! commands. A manager sends its commands when it becomes active.
//!
//! ```text
//! table:    ENCODE(2,1){ u16 n | n * { string signature | string help | string module | string permissions
//!                      | string availability } | v2: n * u64 flags }
//! manager:  u32 n | n * ENCODE(1,1){ the same five | u64 flags }
//! ```

use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};

/// The command table of a monitor. ceph-mon peers require at least one entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CommandTable(pub Vec<CommandDesc>);

/// The value of `mgr_command_descs/`: the commands of the active manager.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ManagerCommands(pub Vec<CommandDesc>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CommandDesc {
    /// Prefix and arguments in Ceph's notation, such as `config-key get name=key,type=CephString`.
    pub signature: String,
    /// The one-line help text.
    pub help: String,
    /// The service whose caps are checked.
    pub module: String,
    /// The required access, such as `rw`.
    pub permissions: String,
    /// The interfaces that offer the command: `cli,rest`.
    pub availability: String,
    /// A bitmask of the `FLAG_` constants.
    pub flags: u64,
}

impl CommandDesc {
    /// The command runs on the monitor that received it and is never forwarded to the leader.
    pub const FLAG_NOFORWARD: u64 = 1;
    /// The command was removed and returns an error.
    pub const FLAG_OBSOLETE: u64 = 2;
    /// The command works, but has a replacement.
    pub const FLAG_DEPRECATED: u64 = 4;
    /// Served by the manager.
    pub const FLAG_MGR: u64 = 8;
    /// The command is polled: the client runs it repeatedly.
    pub const FLAG_POLL: u64 = 16;
    /// Not shown in help.
    pub const FLAG_HIDDEN: u64 = 32;

    /// Returns whether all of `flags` are set.
    #[must_use]
    pub fn has(&self, flags: u64) -> bool {
        self.flags & flags == flags
    }

    /// Returns the words before the first argument.
    #[must_use]
    pub fn prefix(&self) -> String {
        let words = self.signature.split_whitespace().take_while(|word| !word.contains('='));
        words.collect::<Vec<_>>().join(" ")
    }
}

impl Encode for CommandTable {
    /// Writes the first 65,535 commands: the count has 16 bits, and a decoded table cannot be longer.
    fn encode(&self, out: &mut Vec<u8>) {
        let count = self.0.len().min(u16::MAX.into());
        envelope(out, 2, 1, |out| {
            (count as u16).encode(out);
            for command in &self.0[..count] {
                command.signature.encode(out);
                command.help.encode(out);
                command.module.encode(out);
                command.permissions.encode(out);
                command.availability.encode(out);
            }
            for command in &self.0[..count] {
                command.flags.encode(out);
            }
        });
    }
}

impl Decode for CommandTable {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("command table", 2, |version, input| {
            let count = u16::decode(input)?;
            let describe = |_| {
                Ok(CommandDesc {
                    signature: Decode::decode(input)?,
                    help: Decode::decode(input)?,
                    module: Decode::decode(input)?,
                    permissions: Decode::decode(input)?,
                    availability: Decode::decode(input)?,
                    flags: 0,
                })
            };
            let mut commands = (0..count).map(describe).collect::<Result<Vec<_>, _>>()?;
            if version >= 2 {
                for command in &mut commands {
                    command.flags = Decode::decode(input)?;
                }
            }
            Ok(Self(commands))
        })
    }
}

impl Encode for ManagerCommands {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.iter().map(Standalone).collect::<Vec<_>>().encode(out);
    }
}

impl Decode for ManagerCommands {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let alone: Vec<Standalone<CommandDesc>> = Decode::decode(input)?;
        Ok(Self(alone.into_iter().map(|Standalone(command)| command).collect()))
    }
    const SIZE_MIN: usize = 4;
}

/// The encoding of a command outside the table, which includes its flags.
struct Standalone<T>(T);

impl Encode for Standalone<&CommandDesc> {
    fn encode(&self, out: &mut Vec<u8>) {
        let CommandDesc { signature, help, module, permissions, availability, flags } = self.0;
        envelope(out, 1, 1, |out| {
            [signature, help, module, permissions, availability].iter().for_each(|text| text.encode(out));
            flags.encode(out);
        });
    }
}

impl Decode for Standalone<CommandDesc> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("MonCommand", 1, |_, input| {
            Ok(Self(CommandDesc {
                signature: Decode::decode(input)?,
                help: Decode::decode(input)?,
                module: Decode::decode(input)?,
                permissions: Decode::decode(input)?,
                availability: Decode::decode(input)?,
                flags: Decode::decode(input)?,
            }))
        })
    }
    const SIZE_MIN: usize = 34;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prefix_ends_at_the_first_argument() {
        let command = CommandDesc {
            signature: "config-key get name=key,type=CephString".into(),
            flags: CommandDesc::FLAG_HIDDEN | CommandDesc::FLAG_NOFORWARD,
            ..CommandDesc::default()
        };
        assert_eq!(command.prefix(), "config-key get");
        assert!(command.has(33) && !command.has(CommandDesc::FLAG_MGR));
    }
}

//! The result of a command.

use bytes::Bytes;
use mon_types::message::MCommandReply;

/// A command's result code, status message and output.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommandReply {
    /// 0 or a negative errno.
    pub code: i32,
    /// Human-readable status message; the CLI prints it on stderr.
    pub message: String,
    /// Stdout of the CLI.
    pub output: Bytes,
}

impl From<CommandReply> for MCommandReply {
    fn from(reply: CommandReply) -> Self {
        let CommandReply { code, message, output } = reply;
        Self { code, message, output }
    }
}

//! Formatting of commands, and parsing of their output.

use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::process::Command;

/// Parses a line in which cargo names a target whose tests failed. Returns the command that reruns them.
pub(super) fn failed_target(line: &str) -> Option<String> {
    let target = line.strip_prefix("    `")?.strip_suffix('`')?;
    target.starts_with("-p ").then(|| format!("cargo test {target}"))
}

/// Programs that have an xtask command.
const COMMANDS: [(&str, &str); 2] = [("mon-sim", "cargo xtask sim"), ("mon-model", "cargo xtask model")];

/// Formats a command as it would be typed in a shell.
pub(super) fn format_command(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let settings = command.get_envs().filter_map(|(name, value)| {
        // The xtask command sets this variable again by itself.
        let is_shown = name != "MON_SIM_COMMIT";
        Some(format!("{}='{}'", name.to_string_lossy(), value.filter(|_| is_shown)?.to_string_lossy()))
    });
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let alias = COMMANDS.iter().find(|(program, _)| *program == name);
    let name = alias.map_or_else(|| name.to_string(), |(_, command)| (*command).to_owned());
    let arguments = command.get_args().map(|argument| argument.to_string_lossy().into_owned());
    settings.chain([name]).chain(arguments).collect::<Vec<_>>().join(" ")
}

/// Calls `act` for each line of the output. Invalid UTF-8 is replaced.
pub(super) fn each_line(output: Option<impl Read>, mut act: impl FnMut(&str)) {
    for line in
        output.into_iter().flat_map(|output| BufReader::new(output).split(b'\n').map_while(io::Result::ok))
    {
        act(&String::from_utf8_lossy(&line));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_shown_as_it_is_typed() {
        assert_eq!(format_command(Command::new("target/sim/mon-sim").arg("bugs")), "cargo xtask sim bugs");
        let mut cargo = Command::new("/usr/bin/cargo");
        cargo.args(["doc", "--no-deps"]).env("RUSTDOCFLAGS", "-D warnings").env_remove("CARGO_PKG_NAME");
        assert_eq!(format_command(&cargo), "RUSTDOCFLAGS='-D warnings' cargo doc --no-deps");
    }
}

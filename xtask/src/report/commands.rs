//! Commands: how somebody would type them, and what they print.

use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::process::Command;

/// How cargo names a target whose tests failed, at its end: the command that runs them again.
pub(super) fn failed_target(line: &str) -> Option<String> {
    let target = line.strip_prefix("    `")?.strip_suffix('`')?;
    target.starts_with("-p ").then(|| format!("cargo test {target}"))
}

/// Programs that have a command of ours.
const COMMANDS: [(&str, &str); 2] = [("mon-sim", "cargo xtask sim"), ("mon-model", "cargo xtask model")];

/// A command as somebody would type it.
pub(super) fn typed(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let settings = command.get_envs().filter_map(|(name, value)| {
        // These are found or chosen again by themselves.
        let ours = name != "MON_SIM_COMMIT";
        Some(format!("{}='{}'", name.to_string_lossy(), value.filter(|_| ours)?.to_string_lossy()))
    });
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let ours = COMMANDS.iter().find(|(program, _)| *program == name);
    let name = ours.map_or_else(|| name.to_string(), |(_, command)| (*command).to_owned());
    let arguments = command.get_args().map(|argument| argument.to_string_lossy().into_owned());
    settings.chain([name]).chain(arguments).collect::<Vec<_>>().join(" ")
}

/// Reads to the end; bytes that are not text are shown as such.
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
        assert_eq!(typed(Command::new("target/sim/mon-sim").arg("bugs")), "cargo xtask sim bugs");
        let mut cargo = Command::new("/usr/bin/cargo");
        cargo.args(["doc", "--no-deps"]).env("RUSTDOCFLAGS", "-D warnings").env_remove("CARGO_PKG_NAME");
        assert_eq!(typed(&cargo), "RUSTDOCFLAGS='-D warnings' cargo doc --no-deps");
    }
}

//! The commands of `mon --help` in groups, everyday ones first. clap has only one heading for subcommands.

use clap::{Command, CommandFactory};

use super::Cli;

const GROUPS: [(&str, &[&str]); 7] = [
    ("Inspect a cluster", &["status", "doctor", "clients", "history", "preview"]),
    ("Administer a cluster", &["backup", "member", "quorum", "kv", "undo"]),
    ("Switch from and to ceph-mon", &["check-takeover", "takeover", "rollback"]),
    ("Run a monitor", &["run", "mkfs", "ceph-mon"]),
    (
        "Recover from a disaster",
        &[
            "shrink-monmap",
            "salvage",
            "restore",
            "restore-maps",
            "export-keys",
            "extract-monmap",
            "inject-monmap",
            "abandon-recovery",
        ],
    ),
    ("Test and measure", &["dev", "bench"]),
    ("Set up the shell", &["completions", "man"]),
];

/// Returns the parser of `mon`, with the groups in its help.
pub(crate) fn parser() -> Command {
    let parser = Cli::command();
    let list = |(heading, names): (&str, &[&'static str])| {
        let about =
            |name| parser.find_subcommand(name).and_then(Command::get_about).cloned().unwrap_or_default();
        let group =
            Command::new("mon").subcommands(names.iter().map(|name| Command::new(name).about(about(name))));
        let mut group =
            group.disable_help_subcommand(true).max_term_width(110).help_template("{subcommands}");
        format!("{heading}:\n{}\n", group.render_help())
    };
    let groups = GROUPS.map(list).concat();
    parser.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}Options:\n{{options}}{{after-help}}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_lists_every_command_once() {
        let help = parser().render_help().to_string();
        for command in Cli::command().get_subcommands() {
            assert_eq!(help.matches(&format!("\n  {} ", command.get_name())).count(), 1, "{command}: {help}");
        }
        assert!(parser().try_get_matches_from(["mon", "salvage", "--conf", "ceph.conf"]).is_ok());
    }
}

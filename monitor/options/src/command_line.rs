//! The command line of `ceph-mon`, as Rook, cephadm and systemd units write it.

use std::collections::VecDeque;
use std::path::PathBuf;

use crate::flag::{Flag, split};
use crate::source::Source;

/// The parsed arguments. No file has been read yet.
#[derive(Debug, Default)]
pub struct CommandLine {
    pub id: Option<String>,
    pub cluster: Option<String>,
    pub conf: Option<PathBuf>,
    pub foreground: bool,
    pub mkfs: bool,
    pub monmap: Option<PathBuf>,
    pub extract: Option<PathBuf>,
    pub inject: Option<PathBuf>,
    pub force_sync: bool,
    pub report_crash: bool,
    /// Whether `--yes-i-really-mean-it` was given.
    pub is_confirmed: bool,
    pub no_config_file: bool,
    pub show_config: bool,
    pub show_config_value: Option<String>,
    pub help: bool,
    pub version: bool,
    /// Name, value and source of each option.
    pub options: Vec<(String, String, Source)>,
}

impl CommandLine {
    /// Parses the variable `CEPH_ARGS`, then the arguments after the program's name.
    ///
    /// # Errors
    /// A usage message.
    pub fn parse(ceph_args: &str, arguments: impl IntoIterator<Item = String>) -> Result<Self, String> {
        let mut line = Self::default();
        line.read(ceph_args.split_whitespace().map(str::to_owned).collect(), &Source::CephArgs)?;
        line.read(arguments.into_iter().collect(), &Source::CommandLine)?;
        Ok(line)
    }

    fn read(&mut self, mut arguments: VecDeque<String>, source: &Source) -> Result<(), String> {
        while let Some(argument) = arguments.pop_front() {
            if let Some(long) = argument.strip_prefix("--") {
                self.read_long(long, &mut arguments, source)?;
            } else if let Some(short) = argument.strip_prefix('-') {
                let long = self.expand_short_flag(short, source)?;
                self.read_long(&long, &mut arguments, source)?;
            } else {
                return Err(format!("'{argument}' is not an option; the name is given with --id"));
            }
        }
        Ok(())
    }

    /// Returns the long form of a short flag. `-iNAME` and `-i NAME` are the same.
    fn expand_short_flag(&mut self, short: &str, source: &Source) -> Result<String, String> {
        let mut letters = short.chars();
        let long = match letters.next() {
            Some('i') => "id",
            Some('n') => "name",
            Some('c') => "conf",
            Some('m') => "mon_host",
            Some('k') => "keyring",
            Some('K') => "keyfile",
            Some('M') => "monmap",
            Some('f') => "foreground",
            Some('d') => {
                self.options.push(("log_to_stderr".into(), "true".into(), source.clone()));
                self.options.push(("log_to_file".into(), "false".into(), source.clone()));
                "foreground"
            }
            Some('h') => "help",
            Some('v') => "version",
            _ => return Err(format!("there is no option -{short}")),
        };
        Ok(match letters.as_str() {
            "" => long.into(),
            value => format!("{long}={value}"),
        })
    }

    fn read_long(
        &mut self,
        long: &str,
        arguments: &mut VecDeque<String>,
        source: &Source,
    ) -> Result<(), String> {
        let (name, attached) = split(long);
        let mut value = || {
            attached
                .clone()
                .or_else(|| arguments.pop_front())
                .ok_or_else(|| format!("--{name} needs a value"))
        };
        match name.as_str() {
            "id" => self.id = Some(value()?),
            "name" => {
                let full = value()?;
                let id =
                    full.strip_prefix("mon.").ok_or_else(|| format!("--name {full}: expected mon.ID"))?;
                self.id = Some(id.into());
            }
            "cluster" => self.cluster = Some(value()?),
            "conf" => self.conf = Some(value()?.into()),
            "foreground" => self.foreground = true,
            "mkfs" => self.mkfs = true,
            "monmap" => self.monmap = Some(value()?.into()),
            "extract_monmap" => self.extract = Some(value()?.into()),
            "inject_monmap" => self.inject = Some(value()?.into()),
            "set_crush_location" => self.options.push(("crush_location".into(), value()?, source.clone())),
            "compact" => self.options.push(("mon_compact_on_start".into(), "true".into(), source.clone())),
            "help" => self.help = true,
            "version" => self.version = true,
            "force_sync" => self.force_sync = true,
            "report_crash" => self.report_crash = true,
            "yes_i_really_mean_it" => self.is_confirmed = true,
            "no_config_file" => self.no_config_file = true,
            "show_config" => self.show_config = true,
            "show_config_value" => self.show_config_value = Some(value()?),
            // A caller expects output, and must not get a running monitor instead.
            "show_conf" => return Err("--show-conf is not supported: use --show-config".into()),
            "use_mon_keyring" => self.options.push(("mon_use_keyring".into(), "true".into(), source.clone())),
            // Accepted for compatibility: these request what happens anyway.
            "nodaemon" | "mon_config" => {}
            _ => {
                let Flag { name, value, is_default } = Flag::read(long, arguments)?;
                self.options.push((
                    name,
                    value,
                    if is_default { Source::DefaultFlag } else { source.clone() },
                ));
            }
        }
        Ok(())
    }
}

//! The command line of `ceph-mon@NAME.service` on this host, now and with moncluster's drop-in. The unit's files are
//! read as systemd.unit(5) describes, so that this works without a running systemd.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// systemd's search path, from the highest precedence.
pub(super) const FOLDERS: [&str; 5] = [
    "/etc/systemd/system",
    "/run/systemd/system",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
];

/// The drop-in, under the name that the takeover guide links it with.
const DROP_IN: (&str, &str) = ("moncluster.conf", include_str!("../../packaging/ceph-mon.conf"));

/// What a unit runs.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Service {
    pub(super) command: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
}

impl Service {
    /// Returns the service before and after the takeover, or `None` without such a unit.
    pub(super) fn load(folders: &[PathBuf], name: &str) -> Option<(Self, Self)> {
        let units = [format!("ceph-mon@{name}.service"), "ceph-mon@.service".into()];
        let unit = units
            .iter()
            .flat_map(|unit| folders.iter().map(move |folder| folder.join(unit)))
            .find_map(|file| read(&file))?;
        let mut drop_ins = BTreeMap::new();
        for folder in
            folders.iter().flat_map(|folder| units.iter().map(move |unit| folder.join(format!("{unit}.d"))))
        {
            for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
                let file = entry.file_name().to_string_lossy().into_owned();
                if file.ends_with(".conf") {
                    drop_ins.entry(file).or_insert_with(|| read(&entry.path()).unwrap_or_default());
                }
            }
        }
        let parse = |drop_ins: &BTreeMap<String, String>| {
            Self::parse([&unit].into_iter().chain(drop_ins.values()), name)
        };
        let before = parse(&drop_ins);
        drop_ins.insert(DROP_IN.0.into(), DROP_IN.1.into());
        Some((before, parse(&drop_ins)))
    }

    fn parse<'a>(files: impl Iterator<Item = &'a String>, name: &str) -> Self {
        let (mut start, mut files_of_environment, mut environment) =
            (String::new(), Vec::new(), BTreeMap::new());
        for file in files {
            for (key, value) in assignments(&file.replace("%i", name).replace("%I", name)) {
                match (key.as_str(), value.is_empty()) {
                    ("ExecStart", _) => start = value,
                    ("Environment", true) => environment.clear(),
                    ("Environment", false) => {
                        environment.extend(words(&value).iter().flat_map(|word| assignments(word)))
                    }
                    ("EnvironmentFile", true) => files_of_environment.clear(),
                    ("EnvironmentFile", false) => files_of_environment.push(value),
                    _ => {}
                }
            }
        }
        for text in files_of_environment.iter().filter_map(|file| read(file.trim_start_matches('-').as_ref()))
        {
            environment
                .extend(assignments(&text).into_iter().map(|(name, value)| (name, words(&value).join(" "))));
        }
        let expand = |word: String| match word.strip_prefix('$').filter(|name| !name.starts_with('{')) {
            Some(name) => environment.get(name).map(|value| words(value)).unwrap_or_default(),
            None => vec![substitute(&word, &environment)],
        };
        let command = words(start.trim_start_matches(['-', '+', '!'])).into_iter().flat_map(expand).collect();
        Self { command, environment }
    }

    /// Whether the program is moncluster's.
    pub(super) fn runs_moncluster(&self) -> bool {
        self.program() == "mon"
    }

    /// Returns the arguments of ceph-mon, or `None` if the unit runs another program.
    pub(super) fn arguments(&self) -> Option<&[String]> {
        match self.program() {
            "ceph-mon" => self.command.get(1..),
            "mon" => self.command.get(2..),
            _ => None,
        }
    }

    fn program(&self) -> &str {
        self.command.first().and_then(|path| path.rsplit('/').next()).unwrap_or_default()
    }
}

fn read(file: &Path) -> Option<String> {
    std::fs::read_to_string(file).ok()
}

fn assignments(text: &str) -> Vec<(String, String)> {
    let text = text.replace("\\\n", " ");
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    lines
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.trim().into(), value.trim().into()))
        .collect()
}

fn words(text: &str) -> Vec<String> {
    shlex::split(text).unwrap_or_default()
}

/// Replaces each `${NAME}`, by nothing if the variable is not set.
fn substitute(word: &str, environment: &BTreeMap<String, String>) -> String {
    match word.split_once("${").and_then(|(before, rest)| Some((before, rest.split_once('}')?))) {
        Some((before, (name, after))) => {
            format!(
                "{before}{}{}",
                environment.get(name).map_or("", String::as_str),
                substitute(after, environment)
            )
        }
        None => word.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands(files: &[(&str, &str)]) -> [String; 2] {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text.replace("ROOT", root.path().to_str().unwrap())).unwrap();
        }
        let (before, after) = Service::load(&["etc", "lib"].map(|name| root.path().join(name)), "a").unwrap();
        [before, after].map(|service| service.command.join(" "))
    }

    /// The unit of Ceph 20 sets no `CLUSTER`.
    #[test]
    fn the_drop_in_has_a_cluster_name_with_any_unit() {
        let unit = (
            "lib/ceph-mon@.service",
            "[Service]\nEnvironmentFile=-ROOT/default\nExecStart=/usr/bin/ceph-mon -f \\\n --id %i\n",
        );
        let after = |cluster: &str| {
            format!("/usr/bin/mon ceph-mon -f --cluster {cluster} --id a --setuser ceph --setgroup ceph")
        };
        assert_eq!(commands(&[unit]), ["/usr/bin/ceph-mon -f --id a".to_owned(), after("ceph")]);
        assert_eq!(commands(&[unit, ("default", "# CLUSTER=no\nCLUSTER=\"backup\"\n")])[1], after("backup"));
    }

    #[test]
    fn drop_ins_apply_in_the_order_of_their_names() {
        let unit = ("lib/ceph-mon@.service", "[Service]\nExecStart=/usr/bin/ceph-mon\n");
        let own = "[Service]\nEnvironment=\"MORE=-c /x\"\nExecStart=\nExecStart=/usr/bin/ceph-mon $MORE\n";
        let [before, after] = commands(&[unit, ("etc/ceph-mon@.service.d/10-own.conf", own)]);
        assert_eq!((before.as_str(), after.starts_with("/usr/bin/mon ")), ("/usr/bin/ceph-mon -c /x", true));
        assert_eq!(commands(&[unit, ("etc/ceph-mon@a.service.d/override.conf", own)])[1], before);
    }
}

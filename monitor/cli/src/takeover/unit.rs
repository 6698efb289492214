//! The command line of `ceph-mon@NAME.service` on this host, now and with moncluster's drop-in. The unit's files are
//! read as systemd.unit(5) describes, so that this works without a running systemd.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// systemd's search path, from the highest precedence.
const FOLDERS: [&str; 5] = [
    "/etc/systemd/system",
    "/run/systemd/system",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
];

/// The drop-in, under the name that the takeover guide links it with.
const DROP_IN: (&str, &str) = ("moncluster.conf", include_str!("../../packaging/ceph-mon.conf"));

/// Returns the directories of units. As in systemd, `SYSTEMD_UNIT_PATH` replaces them, or precedes them if it ends with a colon.
pub(super) fn folders() -> Vec<PathBuf> {
    let given = std::env::var("SYSTEMD_UNIT_PATH").unwrap_or_default();
    let usual = FOLDERS.into_iter().filter(|_| given.is_empty() || given.ends_with(':'));
    given.split_terminator(':').chain(usual).map(PathBuf::from).collect()
}

/// What a unit runs.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Service {
    pub(super) command: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
}

impl Service {
    /// Returns the service before and after the takeover, or `None` without such a unit. A file or line that cannot be read
    /// is an error, because it may change the command.
    pub(super) fn load(folders: &[PathBuf], name: &str) -> Result<Option<(Self, Self)>, String> {
        let units = [format!("ceph-mon@{name}.service"), "ceph-mon@.service".into()];
        let mut files = units.iter().flat_map(|unit| folders.iter().map(move |folder| folder.join(unit)));
        let Some(unit) = files.find_map(|file| read(&file).transpose()).transpose()? else { return Ok(None) };
        let mut drop_ins = BTreeMap::new();
        let applying = [&units[0], &units[1], "ceph-.service", "service"];
        for folder in folders.iter().flat_map(|folder| applying.map(|unit| folder.join(format!("{unit}.d"))))
        {
            let entries = std::fs::read_dir(&folder).and_then(Iterator::collect::<io::Result<Vec<_>>>);
            for entry in unless_missing(&folder, entries)?.unwrap_or_default() {
                let file = entry.file_name().to_string_lossy().into_owned();
                if file.ends_with(".conf") && !drop_ins.contains_key(&file) {
                    drop_ins.insert(file, read(&entry.path())?.unwrap_or_default());
                }
            }
        }
        let parse = |drop_ins: &BTreeMap<String, String>| {
            Self::parse([&unit].into_iter().chain(drop_ins.values()), name)
        };
        let before = parse(&drop_ins)?;
        drop_ins.insert(DROP_IN.0.into(), DROP_IN.1.into());
        Ok(Some((before, parse(&drop_ins)?)))
    }

    fn parse<'a>(files: impl Iterator<Item = &'a String>, name: &str) -> Result<Self, String> {
        let (mut start, mut files_of_environment, mut environment) =
            (String::new(), Vec::new(), BTreeMap::new());
        for file in files {
            for (key, value) in assignments(&file.replace("%i", name).replace("%I", name)) {
                match (key.as_str(), value.is_empty()) {
                    ("ExecStart", _) => start = value,
                    ("Environment", true) => environment.clear(),
                    ("Environment", false) => {
                        environment.extend(words(&key, &value)?.iter().flat_map(|word| assignments(word)))
                    }
                    ("EnvironmentFile", true) => files_of_environment.clear(),
                    ("EnvironmentFile", false) => files_of_environment.push(value),
                    _ => {}
                }
            }
        }
        for file in &files_of_environment {
            for (name, value) in
                assignments(&read(file.trim_start_matches('-').as_ref())?.unwrap_or_default())
            {
                // In such a file, systemd keeps a quote in the middle of a value.
                let unquoted =
                    if value.starts_with(['"', '\'']) { words(&name, &value)?.join(" ") } else { value };
                environment.insert(name, unquoted);
            }
        }
        let mut command = Vec::new();
        for word in words("ExecStart", start.trim_start_matches(['-', '+', '!']))? {
            match word.strip_prefix('$').filter(|name| !name.starts_with('{')) {
                Some(name) => command.extend(words(name, environment.get(name).map_or("", String::as_str))?),
                None => command.push(substitute(&word, &environment)),
            }
        }
        Ok(Self { command, environment })
    }

    /// Looks up a variable. The unit does not run in this process's directory, so it would not find a ceph.conf there.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        let default = || (name == "CEPH_CONF").then(|| "/etc/ceph/$cluster.conf,/dev/null".into());
        self.environment.get(name).cloned().or_else(default)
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

fn read(file: &Path) -> Result<Option<String>, String> {
    unless_missing(file, std::fs::read(file).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

fn unless_missing<T>(path: &Path, result: io::Result<T>) -> Result<Option<T>, String> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => {
            result.map(Some).map_err(|error| format!("{}: {error}; run the check as root", path.display()))
        }
    }
}

fn assignments(text: &str) -> Vec<(String, String)> {
    let text = text.replace("\\\n", " ");
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    lines
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.trim().into(), value.trim().into()))
        .collect()
}

/// Splits the value of a setting or variable. The error does not quote it, because it may have a key.
fn words(name: &str, value: &str) -> Result<Vec<String>, String> {
    shlex::split(value).ok_or_else(|| format!("{name} has unbalanced quotes; correct it"))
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
        load(files).unwrap()
    }

    fn load(files: &[(&str, &str)]) -> Result<[String; 2], String> {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text.replace("ROOT", root.path().to_str().unwrap())).unwrap();
        }
        let (before, after) =
            Service::load(&["etc", "lib"].map(|name| root.path().join(name)), "a")?.unwrap();
        Ok([before, after].map(|service| service.command.join(" ")))
    }

    #[test]
    fn what_cannot_be_read_is_an_error() {
        let unit =
            ("lib/ceph-mon@.service", "EnvironmentFile=-ROOT/default\nExecStart=/usr/bin/ceph-mon $MORE\n");
        // Root can read any file, but no directory in its place.
        for (file, text, cause) in [
            ("etc/ceph-mon@a.service/x", "", "ceph-mon@a.service: "),
            ("etc/ceph-mon@a.service.d", "", "ceph-mon@a.service.d: "),
            ("etc/ceph-mon@a.service.d/own.conf/x", "", "own.conf: "),
            ("default/x", "", "default: "),
            ("etc/service.d/own.conf", "ExecStart=/usr/bin/ceph-mon -c '/x", "ExecStart has"),
            ("etc/ceph-.service.d/own.conf", "Environment=\"A=b", "Environment has"),
            ("default", "MORE=-c '/x", "MORE has"),
        ] {
            assert!(load(&[unit, (file, text)]).unwrap_err().contains(cause), "{file}");
        }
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

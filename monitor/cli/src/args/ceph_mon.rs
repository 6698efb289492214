//! Parsing of the `ceph-mon` command line.

use std::path::{Path, PathBuf};

use mon_daemon::exit::{Exit, Failed};
use mon_daemon::startup::crash;
use mon_options::{CommandLine, Options, opt};

use crate::args::{Action, Invocation, Sources};

/// The `--help` text.
pub(crate) const HELP: &str = "\
usage: ceph-mon --id NAME [--mkfs | --extract-monmap FILE | --inject-monmap FILE] [options]

  -i, --id NAME             monitor name, without 'mon.'
  -n, --name mon.NAME       monitor name, with 'mon.'
  -c, --conf FILE           ceph.conf (default: $CEPH_CONF, /etc/ceph/CLUSTER.conf, ...)
      --cluster NAME        cluster name, as used in paths (default: ceph)
  -f, --foreground          do not detach
  -d                        do not detach, and log to standard error
  -m, --mon-host ADDRS      addresses of the monitors
  -k, --keyring FILE        keyring with the key of mon.
      --mkfs                create the data directory
      --monmap FILE         for mkfs: the monmap
      --extract-monmap FILE write the newest monmap of the store to a file
      --inject-monmap FILE  store the monmap from a file as the newest one
      --force-sync          replace the store with a copy from another monitor; needs --yes-i-really-mean-it
      --use-mon-keyring     use the mon. key of the keyring file, even after 'auth rotate mon.'
      --report-crash        for a unit's ExecStopPost: write a crash report if $EXIT_STATUS is a signal such as SEGV
      --no-config-file      do not search the default locations for a ceph.conf
      --show-config         print all options, without those of the config database, and exit
      --show-config-value OPTION
                            print the value of one option, and exit
      --OPTION=VALUE        any option of docs/reference/options.md
      --default-OPTION=VALUE
                            default for an option; ceph.conf overrides it

Examples:
  ceph-mon --mkfs --id a --conf /etc/ceph/ceph.conf --keyring mon.keyring --monmap monmap
  ceph-mon --foreground --id a --conf /etc/ceph/ceph.conf --setuser ceph --setgroup ceph
  ceph-mon --id a --extract-monmap monmap        the monitor must be stopped";

/// Parses the arguments that follow the program name. `variable` looks up an environment variable.
pub(crate) fn parse(
    arguments: impl IntoIterator<Item = String>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Invocation, Failed> {
    let given =
        CommandLine::parse(&variable("CEPH_ARGS").unwrap_or_default(), arguments).map_err(usage_error)?;
    if given.help {
        return Ok(Invocation::Help);
    }
    if given.version {
        return Ok(Invocation::Version);
    }
    let shows_config = given.show_config || given.show_config_value.is_some();
    // Ceph's programs default to the ID `admin`.
    let Some(id) = given.id.or_else(|| shows_config.then(|| "admin".into())) else {
        return Err(usage_error("missing monitor name: pass --id NAME"));
    };
    if given.force_sync && !given.is_confirmed {
        return Err(usage_error("--force-sync replaces this monitor's store: pass --yes-i-really-mean-it"));
    }
    let action = match (given.mkfs, given.extract, given.inject) {
        (true, None, None) => Action::Mkfs { monmap: given.monmap },
        (false, Some(path), None) => Action::ExtractMonmap(path),
        (false, None, Some(path)) => Action::InjectMonmap(path),
        (false, None, None) if given.report_crash => match variable("EXIT_STATUS") {
            Some(signal) if crash::is_unreported(&signal) => Action::ReportCrash(signal),
            Some(_) | None => return Ok(Invocation::Nothing),
        },
        (false, None, None) => Action::Run { foreground: given.foreground, force_sync: given.force_sync },
        _ => return Err(usage_error("only one of --mkfs, --extract-monmap and --inject-monmap at a time")),
    };
    if given.force_sync && !matches!(action, Action::Run { .. }) {
        return Err(usage_error("--force-sync applies only when the monitor runs"));
    }
    let is_conf_given = given.conf.is_some();
    let listed = given.conf.or_else(|| variable("CEPH_CONF").map(PathBuf::from));
    let merge = |cluster: &str| {
        let ceph_conf = listed.as_deref().map(|list| first_existing(list, cluster));
        let sources = Sources {
            id: id.clone(),
            cluster: cluster.into(),
            ceph_conf: ceph_conf.or_else(|| given.no_config_file.then(|| "/dev/null".into())),
            as_ceph_mon: true,
            yaml: None,
            options: given.options.clone(),
        };
        sources.merge(&variable)
    };
    // As in Ceph, an empty name is no name. systemd passes that for a variable that is not set.
    let cluster = given.cluster.filter(|name| !name.is_empty());
    let mut options = Box::new(merge(cluster.as_deref().unwrap_or("ceph"))?);
    // ceph-mon then takes the name of `--conf NAME.conf`. Earlier versions of moncluster did not, so the data directory decides.
    let has_data = |options: &Options| options.path(opt::MON_DATA).is_some_and(|data| data.exists());
    let of_file = listed.as_deref().and_then(|list| list.file_name()?.to_str()?.strip_suffix(".conf"));
    if let Some(name) = of_file.filter(|_| is_conf_given && cluster.is_none() && !has_data(&options))
        && let Some(named) = merge(name).ok().filter(has_data)
    {
        *options = named;
    }
    Ok(match shows_config {
        true => Invocation::ShowConfig { name: given.show_config_value, options },
        false => Invocation::Perform { action, options },
    })
}

/// Returns the first existing file of a list such as `a.conf,/etc/ceph/$cluster.conf`, or else the list itself.
fn first_existing(list: &Path, cluster: &str) -> PathBuf {
    let expanded = list.to_string_lossy().replace("$cluster", cluster);
    let mut files = std::iter::once(list).chain(expanded.split([',', ';']).map(Path::new));
    files.find(|file| file.exists()).unwrap_or(list).into()
}

fn usage_error(message: impl std::fmt::Display) -> Failed {
    Failed::new(Exit::Usage, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mon_daemon::config::{AddressSettings, Settings};

    fn job(line: &str) -> Result<Invocation, Failed> {
        parse(line.split(' ').filter(|part| !part.is_empty()).map(str::to_owned), |_| None)
    }

    fn settings(line: &str) -> (Action, Settings) {
        match job(line).unwrap() {
            Invocation::Perform { action, options } => {
                (action, Settings::from_options(&options, true).unwrap())
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn parses_rook_command_line() {
        let common = "--fsid=0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f --keyring=/etc/ceph/keyring-store/keyring \
            --default-log-to-stderr=true --default-err-to-stderr=true --default-mon-cluster-log-to-stderr=true \
            --default-log-stderr-prefix=debug  --default-log-to-file=false --default-mon-cluster-log-to-file=false \
            --mon-host=[v2:10.0.0.1:3300,v1:10.0.0.1:6789],[v2:10.0.0.2:3300,v1:10.0.0.2:6789] \
            --mon-initial-members=a,b --id=a --setuser=ceph --setgroup=ceph -c /dev/null";
        let (action, read) = settings(&format!("{common} --public-addr=10.0.0.1 --mkfs"));
        assert_eq!(action, Action::Mkfs { monmap: None });
        assert_eq!(read.name, "a");
        assert_eq!(AddressSettings::read(&read.options, &|_| Vec::new()).mon_host.len(), 2);
        assert_eq!(read.mon_initial_members, ["a", "b"]);
        assert_eq!(read.log.file, None);
        assert!(read.log.to_stderr && read.log.cluster.to_stderr);
        assert_eq!(read.process.user.as_deref(), Some("ceph"));
        assert_eq!(read.warnings, Vec::<String>::new());

        let run = "--foreground --public-addr=10.0.0.1 --setuser-match-path=/var/lib/ceph/mon/ceph-a/store.db \
                   --public-bind-addr=10.1.0.1 --set-crush-location=datacenter=a";
        let (action, read) = settings(&format!("{common} {run}"));
        assert_eq!(action, Action::Run { foreground: true, force_sync: false });
        assert_eq!(
            AddressSettings::read(&read.options, &|_| Vec::new()).bind_addr,
            Some("10.1.0.1:3300".parse().unwrap())
        );
        assert_eq!(read.crush_location, [("datacenter".to_owned(), "a".to_owned())]);
    }

    #[test]
    fn parses_cephadm_command_line() {
        let (action, read) = settings(
            "-n mon.host1 -f --setuser ceph --setgroup ceph --default-log-to-file=false \
             --default-log-to-journald=true --default-log-to-stderr=false --default-mon-cluster-log-to-file=false \
             --default-mon-cluster-log-to-journald=true --no-err-to-stderr -c/dev/null",
        );
        assert_eq!(action, Action::Run { foreground: true, force_sync: false });
        assert_eq!((read.name.as_str(), read.warnings.len()), ("host1", 0));
        let (action, _) = settings(
            "--mkfs -i host1 --fsid 0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f -c /dev/null --monmap /tmp/monmap --keyring /tmp/keyring --setuser ceph --setgroup ceph",
        );
        assert_eq!(action, Action::Mkfs { monmap: Some("/tmp/monmap".into()) });
    }

    #[test]
    fn help_examples_parse() {
        let (_, examples) = HELP.split_once("\nExamples:\n").unwrap();
        assert!(examples.lines().count() >= 3, "{examples}");
        for line in examples.lines() {
            let line = line.trim_start().split("  ").next().unwrap();
            let mut words = line.split(' ').map(str::to_owned);
            assert_eq!(words.next().as_deref(), Some("ceph-mon"));
            let given = CommandLine::parse("", words).unwrap();
            assert_eq!(
                (
                    given.id.as_deref(),
                    given.options.iter().all(|(name, ..)| mon_options::row(name).is_some())
                ),
                (Some("a"), true)
            );
        }
    }

    #[test]
    fn unknown_options_warn_and_take_their_value() {
        let (_, read) = settings("-i a -c /dev/null --mon-max-pg-per-osd 300 --mystery --id b --mon_lease 3");
        assert_eq!(read.name, "b");
        assert_eq!(read.warnings, ["these options are unknown and have no effect: mystery"]);
    }

    #[test]
    fn invalid_command_lines_are_rejected() {
        let exit = |line| job(line).unwrap_err().exit;
        assert_eq!(exit(""), Exit::Usage);
        assert_eq!(exit("-i"), Exit::Usage);
        assert_eq!(exit("-i a stray"), Exit::Usage);
        assert_eq!(exit("-i a -z"), Exit::Usage);
        assert_eq!(exit("-i a --mkfs --extract-monmap m"), Exit::Usage);
        assert_eq!(exit("-i a --force-sync"), Exit::Usage);
        assert_eq!(exit("-i a --force-sync --yes-i-really-mean-it --mkfs"), Exit::Usage);
        assert_eq!(exit("-i a --show-conf"), Exit::Usage);
        assert_eq!(exit("-n osd.1"), Exit::Usage);
        assert_eq!(exit("-i a -c /nowhere/ceph.conf"), Exit::Configuration);
        assert!(matches!(job("--version"), Ok(Invocation::Version)));
        assert!(matches!(job("-h"), Ok(Invocation::Help)));
    }

    #[test]
    fn host_in_a_container_is_the_node() {
        let variable = |name: &str| (name == "NODE_NAME").then(|| "node1.example.com".to_owned());
        let words = ["-ia", "--no-config-file", "--mon-data=/srv/$host"].map(str::to_owned);
        let Invocation::Perform { options, .. } = parse(words, variable).unwrap() else { panic!() };
        assert_eq!(options.show("mon_data").unwrap(), "/srv/node1");
    }

    #[test]
    fn ceph_args_come_first() {
        let variable =
            |name: &str| (name == "CEPH_ARGS").then(|| "--id z -c /dev/null --mon-lease 4".to_owned());
        let Invocation::Perform { options, .. } = parse(["--mon-lease=6".to_owned()], variable).unwrap()
        else {
            panic!()
        };
        assert_eq!(options.who().id, "z");
        assert_eq!(options.get(opt::MON_LEASE).as_secs(), 6);
    }

    #[test]
    fn cluster_name_and_file_are_found_as_in_ceph() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().display();
        std::fs::write(folder.path().join("backup.conf"), format!("[mon]\nmon data = {dir}/$cluster-$id\n"))
            .unwrap();
        let data = |more: &str| settings(&format!("-i a {more}")).1.data.file_name().unwrap().to_owned();
        let conf = format!("-c {dir}/backup.conf");
        assert_eq!(data(&format!("--cluster= {conf}")), "ceph-a");
        assert_eq!(data(&format!("--cluster backup -c {dir}/none.conf,{dir}/$cluster.conf")), "backup-a");
        std::fs::create_dir(folder.path().join("backup-a")).unwrap();
        assert_eq!(data(&conf), "backup-a");
        assert_eq!(data(&format!("--cluster ceph {conf}")), "ceph-a");
        std::fs::create_dir(folder.path().join("ceph-a")).unwrap();
        assert_eq!(data(&conf), "ceph-a");
    }
}

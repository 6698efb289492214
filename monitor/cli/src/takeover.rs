//! `mon check-takeover`: reads a running cluster and lists what would not work on moncluster's monitors.

mod problems;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use mon_client::ceph_conf::{CephConf, normal_name};
use mon_client::{Client, ClientError, Target};
use mon_daemon::startup::exit::{Exit, Failed};
use mon_types::entity::EntityName;
use serde_json::{Value, json};

use self::problems::{Facts, SetOption};

/// Timeout for connecting and reading. Monitors without a quorum do not reply.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Args)]
pub(crate) struct TakeoverArgs {
    /// ceph.conf of the cluster; its options for monitors are checked too
    #[arg(long, short = 'c', env = "CEPH_CONF", value_name = "FILE", default_value = "/etc/ceph/ceph.conf")]
    conf: PathBuf,
    /// cephx user to authenticate as; mon 'allow r' is enough
    #[arg(long, short = 'n', value_name = "TYPE.ID", default_value = "client.admin")]
    name: EntityName,
    /// Keyring with the user's key; overrides the keyring in ceph.conf
    #[arg(long, short = 'k', value_name = "FILE")]
    keyring: Option<PathBuf>,
    /// Options, separated by commas, that are not reported although they will have no effect
    #[arg(long, value_name = "OPTION", value_delimiter = ',')]
    ignore_option: Vec<String>,
}

pub(crate) fn run(args: TakeoverArgs) -> Result<Exit, Failed> {
    let invalid = |error: &dyn std::fmt::Display| Failed::new(Exit::Configuration, error.to_string());
    let target =
        Target::from_conf(&args.conf, args.name, args.keyring.as_deref()).map_err(|error| invalid(&error))?;
    let conf = CephConf::read(&args.conf).map_err(|error| invalid(&error))?;
    let runtime = tokio::runtime::Runtime::new().map_err(|error| Failed::new(Exit::Failure, error))?;
    let read = runtime.block_on(async {
        let timed_out =
            |_| format!("no reply within {} s: do the monitors have a quorum?", TIMEOUT.as_secs());
        tokio::time::timeout(TIMEOUT, read_cluster(target)).await.map_err(timed_out)?
    });
    let mut facts =
        read.map_err(|why| Failed::new(Exit::Failure, format!("cannot check the cluster: {why}")))?;
    for section in conf.sections() {
        facts.options.extend(conf.section(section).iter().map(|setting| SetOption {
            source: args.conf.display().to_string(),
            section: section.to_owned(),
            name: setting.key.clone(),
        }));
    }
    facts.options.retain(|option| !args.ignore_option.iter().any(|name| normal_name(name) == option.name));

    let (map, problems) = (&facts.monmap, problems::find(&facts));
    println!("cluster {}: release {}, monitors {}", map.fsid, map.min_mon_release, map.ranks.join(", "));
    for problem in &problems {
        println!("problem: {problem}");
    }
    if problems.is_empty() {
        println!(
            "ready for takeover. Not checked: clients that are not connected now, and ceph.conf of other hosts"
        );
        return Ok(Exit::Success);
    }
    Err(Failed::new(Exit::Failure, format!("not ready for takeover: {} problem(s)", problems.len())))
}

async fn read_cluster(target: Target) -> Result<Facts, String> {
    let client = Client::open(target).await.map_err(|error| match error {
        ClientError::Unreachable { .. } => {
            format!("{error}. Monitors without msgr2 need `ceph mon enable-msgr2` first")
        }
        _ => error.to_string(),
    })?;
    let run = async |prefix: &str| {
        let command = json!({"prefix": prefix, "format": "json"}).to_string();
        let reply = client.command(command, Default::default()).await.map_err(|error| error.to_string())?;
        if reply.code != 0 {
            return Err(format!("`ceph {prefix}` failed with error {}: {}", -reply.code, reply.message));
        }
        Ok(reply.output)
    };
    let query = async |prefix: &str| -> Result<Value, String> {
        parse_output(&run(prefix).await?).map_err(|error| format!("`ceph {prefix}`: {error}"))
    };
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let stored = |entry: &Value| SetOption {
        source: "the config database".into(),
        section: text(&entry["section"]),
        name: text(&entry["name"]),
    };
    Ok(Facts {
        status: query("status").await?,
        versions: query("mon versions").await?,
        features: query("features").await?,
        require_osd_release: text(&query("osd dump").await?["require_osd_release"]),
        osdmap: run("osd getmap").await?.to_vec(),
        options: query("config dump").await?.as_array().into_iter().flatten().map(stored).collect(),
        monmap: client.monmap().await.map_err(|error| error.to_string())?,
    })
}

/// Parses the JSON output of a command. ceph-mon prints names and values that are not UTF-8 as they are.
fn parse_output(output: &[u8]) -> serde_json::Result<Value> {
    serde_json::from_str(&String::from_utf8_lossy(output))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_that_is_not_utf8_is_parsed() {
        let dump = parse_output(b"{\"name\": \"caf\xe9\", \"require_osd_release\": \"reef\"}").unwrap();
        assert_eq!(dump, json!({"name": "caf\u{fffd}", "require_osd_release": "reef"}));
        assert!(parse_output(b"{\"name\": \"caf\xe9").is_err());
    }
}

//! The YAML configuration of `mon run` and `mon mkfs`: the same options, as a mapping.
//!
//! ```yaml
//! fsid: 0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f
//! mon:                         # nested names are joined: mon_data, mon_host
//!   data: /srv/mon
//!   host: [10.0.0.1, 10.0.0.2]
//!   log_to_file: false         # `mon_` is dropped if the joined name is not an option
//! mon_http_listen: 0.0.0.0:9283
//! ```
//!
//! An unknown option is an error here, because the file is written only for moncluster.

use std::path::{Path, PathBuf};

use serde_yaml::Value;

use crate::conf::normal_name;
use crate::layers::Options;
use crate::opt;
use crate::source::Source;

/// Why a file was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {why}", .path.display())]
pub struct BadYaml {
    pub path: PathBuf,
    pub why: String,
}

/// Keys that identify the monitor. They are read before the options.
const NAME_KEYS: [&str; 2] = ["name", "cluster"];

/// A parsed YAML configuration file.
#[derive(Debug, Clone, Default)]
pub struct YamlConf {
    path: PathBuf,
    values: Vec<(String, String)>,
}

impl YamlConf {
    /// Parses the text of the file at `path`.
    ///
    /// # Errors
    /// When the text is not a YAML mapping of plain values.
    pub fn parse(path: &Path, text: &str) -> Result<Self, BadYaml> {
        let bad = |why: String| BadYaml { path: path.into(), why };
        let root: Value = serde_yaml::from_str(text).map_err(|error| bad(error.to_string()))?;
        let mut values = Vec::new();
        match root {
            Value::Null => {}
            Value::Mapping(_) => flatten("", &root, &mut values).map_err(bad)?,
            _ => return Err(bad("expected a mapping of options to values".into())),
        }
        Ok(Self { path: path.into(), values })
    }

    /// Returns the value of `name` or `cluster`.
    pub fn name_key(&self, key: &str) -> Option<&str> {
        self.values.iter().rev().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }

    /// Applies the file's values to `options`.
    pub fn set(&self, options: &mut Options) -> Result<(), BadYaml> {
        for (name, value) in self.values.iter().filter(|(name, _)| !NAME_KEYS.contains(&name.as_str())) {
            let has_row = |name: &&str| opt::row(name).is_some();
            let short = name.strip_prefix("mon_").filter(has_row);
            let meant = Some(name.as_str()).filter(has_row).or(short).unwrap_or(name);
            if !options.set(meant, value.clone(), Source::Yaml(self.path.clone())) {
                let why = format!("there is no option '{name}'; docs/reference/options.md lists them");
                return Err(BadYaml { path: self.path.clone(), why });
            }
        }
        Ok(())
    }
}

fn flatten(above: &str, value: &Value, out: &mut Vec<(String, String)>) -> Result<(), String> {
    match value {
        Value::Mapping(mapping) => {
            for (key, inner) in mapping {
                let key = key.as_str().ok_or_else(|| format!("a key under '{above}' is not text"))?;
                let name = normal_name(key);
                let joined = if above.is_empty() { name } else { format!("{above}_{name}") };
                flatten(&joined, inner, out)?;
            }
            Ok(())
        }
        Value::Sequence(items) => {
            let texts: Result<Vec<_>, _> = items.iter().map(|item| scalar(above, item)).collect();
            out.push((above.into(), texts?.join(",")));
            Ok(())
        }
        _ => {
            out.push((above.into(), scalar(above, value)?));
            Ok(())
        }
    }
}

fn scalar(name: &str, value: &Value) -> Result<String, String> {
    match value {
        Value::Null => Ok(String::new()),
        Value::Bool(value) => Ok(value.to_string()),
        Value::Number(value) => Ok(value.to_string()),
        Value::String(value) => Ok(value.clone()),
        Value::Sequence(_) | Value::Mapping(_) | Value::Tagged(_) => {
            Err(format!("'{name}' must be a plain value or a list of plain values"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layers::MonName;

    fn read(text: &str) -> Result<Options, BadYaml> {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        YamlConf::parse(Path::new("y"), text)?.set(&mut options)?;
        Ok(options)
    }

    #[test]
    fn nested_flat_and_lists() {
        let options = read(
            "name: a\nfsid: 1234\nmon:\n  data: /srv/mon\n  host:\n  - 10.0.0.1\n  - 10.0.0.2\nmon-lease: 2.5\nlog_to_file: no\n",
        )
        .unwrap();
        assert_eq!(options.text(opt::FSID), Some("1234".into()));
        assert_eq!(options.text(opt::MON_DATA), Some("/srv/mon".into()));
        assert_eq!(options.text(opt::MON_HOST), Some("10.0.0.1,10.0.0.2".into()));
        assert_eq!(options.get(opt::MON_LEASE), std::time::Duration::from_millis(2500));
        assert!(!options.get(opt::LOG_TO_FILE));
        let options = read("mon:\n  log_to_file: no\n  fsid: 1234\n").unwrap();
        assert_eq!((options.get(opt::LOG_TO_FILE), options.text(opt::FSID)), (false, Some("1234".into())));
        assert!(read("").is_ok());
    }

    #[test]
    fn mistakes_are_named() {
        let why = |text| read(text).unwrap_err().why;
        assert!(why("mon: [").contains("line "), "{}", why("mon: ["));
        assert!(why("a: b: c").contains("line 1"), "{}", why("a: b: c"));
        assert!(why("- a").contains("expected a mapping"));
        assert!(why("mon_leese: 1").contains("no option 'mon_leese'"));
        // Without `mon_` it would be an option of clients, which are ignored.
        assert!(why("mon_client_size: 1").contains("no option 'mon_client_size'"));
        assert!(why("fsid: [[1]]").contains("'fsid' must be"));
    }
}

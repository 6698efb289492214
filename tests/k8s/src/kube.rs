//! Access to a Kubernetes cluster through kubectl: the local lab, or the cluster that `KUBECONFIG` names.

use std::ffi::OsString;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::Places;
use crate::lab::Lab;

/// A Kubernetes cluster.
#[derive(Debug, Clone)]
pub(crate) struct Kube {
    lab: Option<Lab>,
    places: Places,
}

impl Kube {
    /// Selects the cluster according to `KUBECONFIG`.
    pub(crate) fn from_env(places: &Places) -> Result<Self> {
        let existing = std::env::var_os("KUBECONFIG").is_some_and(|path| !path.is_empty());
        let lab = (!existing).then(|| Lab::new(&places.programs));
        Ok(Self { lab, places: places.clone() })
    }

    /// Returns the local lab, if it is used.
    pub(crate) fn lab(&self) -> Option<&Lab> {
        self.lab.as_ref()
    }

    /// Returns the image archives that the nodes of a lab need.
    pub(crate) fn images(&self) -> Result<Vec<PathBuf>> {
        let image = self.places.image.clone().context("no image: start this through cargo xtask k8s")?;
        Ok(vec![self.places.programs.join("pause.tar"), image])
    }

    /// Returns the path of a Ceph release's root, which may not exist.
    pub(crate) fn ceph_root(&self, release: u8) -> PathBuf {
        self.places.stock.with_file_name(release.to_string())
    }

    /// Builds a kubectl command for the administrator, with the plugin on its PATH.
    pub(crate) fn kubectl(&self) -> Command {
        self.client("kubectl")
    }

    /// Builds a helm command for the administrator.
    pub(crate) fn helm(&self) -> Command {
        let mut helm = self.client("helm");
        // Keep helm away from the user's charts and caches.
        helm.env("HELM_CACHE_HOME", std::env::temp_dir().join("moncluster-helm"));
        helm
    }

    /// Builds a command that runs a line in the administrator's shell, for at most ten minutes.
    pub(crate) fn shell(&self, line: &str) -> Command {
        let (kubectl, mut shell) = (self.kubectl(), Command::new("timeout"));
        shell.args(["600", "sh", "-c", line]);
        shell.envs(kubectl.get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell
    }

    /// Reads a resource path from the API server.
    pub(crate) fn get(&self, path: &str) -> Result<Value> {
        serde_json::from_str(&self.get_text(path)?).with_context(|| format!("GET {path}: invalid JSON"))
    }

    /// Reads a path that is not JSON, such as a pod's log.
    pub(crate) fn get_text(&self, path: &str) -> Result<String> {
        match &self.lab {
            Some(lab) => lab.get(path),
            None => ok(self.kubectl().args(["get", "--raw", path])),
        }
    }

    /// Like `get`, but returns `None` if the object does not exist.
    pub(crate) fn find(&self, path: &str) -> Result<Option<Value>> {
        match self.get(path) {
            Ok(value) => Ok(Some(value)),
            Err(error) if error.to_string().contains("NotFound") => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn client(&self, name: &str) -> Command {
        let mut command = match &self.lab {
            Some(lab) => {
                let mut command = lab.inside(&lab.program(name));
                command.env("KUBECONFIG", lab.kubeconfig());
                command
            }
            None => {
                let built = self.places.programs.join(name);
                Command::new(if built.exists() { built.into_os_string() } else { OsString::from(name) })
            }
        };
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = [self.places.plugins.clone(), self.places.programs.clone()]
            .into_iter()
            .chain(std::env::split_paths(&path));
        if let Ok(path) = std::env::join_paths(path) {
            command.env("PATH", path);
        }
        command
    }
}

/// Runs a command with `input`, and returns its output.
pub(crate) fn run_with_input(command: &mut Command, input: &[u8]) -> Result<String> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot start {command:?}"))?;
    child.stdin.take().context("no pipe")?.write_all(input)?;
    let output = child.wait_with_output()?;
    if !output.status.success() {
        let words: Vec<_> = command.get_args().map(|word| word.to_string_lossy()).collect();
        bail!("{}: {}", words.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs a command that must succeed, and returns its output.
pub(crate) fn ok(command: &mut Command) -> Result<String> {
    run_with_input(command, &[])
}

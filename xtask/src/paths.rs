//! Paths of the workspace, the cache and the build output.

use std::path::{Path, PathBuf};

/// Returns the workspace's root directory.
pub(crate) fn workspace() -> PathBuf {
    // Prefer cargo's run-time variable. The compile-time one may name another clone that shares the target
    // directory.
    let at_run_time = std::env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let here = at_run_time.unwrap_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")));
    here.parent().map_or_else(|| here.clone(), Path::to_owned)
}

/// Returns the cache that runs and clones share: `$XDG_CACHE_HOME/moncluster`, by default under `~/.cache`.
pub(crate) fn cache() -> PathBuf {
    let base = match (std::env::var_os("XDG_CACHE_HOME"), std::env::var_os("HOME")) {
        (Some(cache), _) if !cache.is_empty() => PathBuf::from(cache),
        (_, Some(home)) => PathBuf::from(home).join(".cache"),
        (_, None) => std::env::temp_dir(),
    };
    base.join("moncluster")
}

/// Returns cargo's output directory for the dev profile.
pub(crate) fn target() -> PathBuf {
    target_of("dev")
}

/// Returns cargo's output directory for a profile.
pub(crate) fn target_of(profile: &str) -> PathBuf {
    let target =
        std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| workspace().join("target"), PathBuf::from);
    target.join(if profile == "dev" { "debug" } else { profile })
}

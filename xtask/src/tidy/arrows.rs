//! The allowed dependencies between crates. The table is that of ARCHITECTURE.md.

use anyhow::Result;
use serde_json::Value;

use crate::gate::workspace_packages;

/// A crate, the workspace crates that it may use, and the external crates that it must not use.
struct Rule {
    name: &'static str,
    may_use: &'static [&'static str],
    must_not_use: &'static [&'static str],
}

/// Crates for sockets, threads, files and clocks, which pure crates must not use.
const IO_CRATES: &[&str] = &["tokio", "rustix", "socket2", "rocksdb", "axum", "tempfile"];

/// Crates that pure decision logic must not use, including the Kubernetes client.
const IO_AND_KUBE_CRATES: &[&str] =
    &["tokio", "rustix", "socket2", "rocksdb", "axum", "tempfile", "kube", "rand"];

const RULES: &[Rule] = &[
    Rule { name: "mon-api", may_use: &[], must_not_use: IO_CRATES },
    Rule { name: "mon-derive", may_use: &[], must_not_use: IO_CRATES },
    Rule { name: "mon-types", may_use: &["mon-derive"], must_not_use: IO_CRATES },
    Rule { name: "mon-cephx", may_use: &["mon-types"], must_not_use: IO_CRATES },
    Rule { name: "mon-wire", may_use: &["mon-types"], must_not_use: IO_CRATES },
    Rule { name: "mon-store", may_use: &["mon-types"], must_not_use: &["tokio", "rocksdb"] },
    Rule { name: "mon-rocksdb", may_use: &["mon-types", "mon-store"], must_not_use: &["tokio"] },
    Rule { name: "mon-backup", may_use: &["mon-types", "mon-store"], must_not_use: &["tokio", "rocksdb"] },
    Rule { name: "mon-osdmap", may_use: &["mon-types"], must_not_use: IO_CRATES },
    Rule { name: "mon-options", may_use: &["mon-types"], must_not_use: IO_CRATES },
    Rule {
        name: "mon-core",
        may_use: &["mon-types", "mon-cephx", "mon-osdmap", "mon-options"],
        must_not_use: IO_CRATES,
    },
    Rule {
        name: "mon-client",
        may_use: &["mon-types", "mon-options", "mon-cephx", "mon-wire"],
        must_not_use: &["rocksdb"],
    },
    Rule {
        name: "mon-server",
        may_use: &[
            "mon-api",
            "mon-backup",
            "mon-types",
            "mon-cephx",
            "mon-wire",
            "mon-store",
            "mon-rocksdb",
            "mon-core",
            "mon-client",
            "mon-options",
            "mon-osdmap",
        ],
        must_not_use: &[],
    },
    Rule {
        name: "mon-daemon",
        may_use: &[
            "mon-api",
            "mon-backup",
            "mon-server",
            "mon-types",
            "mon-cephx",
            "mon-wire",
            "mon-core",
            "mon-client",
            "mon-options",
            "mon-osdmap",
            "mon-store",
            "mon-rocksdb",
        ],
        must_not_use: &[],
    },
    Rule {
        name: "mon-sim",
        may_use: &[
            "mon-types",
            "mon-cephx",
            "mon-wire",
            "mon-store",
            "mon-osdmap",
            "mon-core",
            "moncluster-gateway",
        ],
        must_not_use: &["tokio", "rocksdb"],
    },
    Rule { name: "moncluster-api", may_use: &[], must_not_use: IO_CRATES },
    Rule { name: "moncluster-plan", may_use: &["moncluster-api"], must_not_use: IO_AND_KUBE_CRATES },
    Rule { name: "moncluster-storage", may_use: &["moncluster-api"], must_not_use: IO_AND_KUBE_CRATES },
    Rule { name: "moncluster-memapi", may_use: &["moncluster-api"], must_not_use: &["rocksdb"] },
    Rule {
        name: "moncluster-operator",
        may_use: &["mon-api", "moncluster-api", "moncluster-plan", "moncluster-storage"],
        must_not_use: &["rocksdb"],
    },
    Rule { name: "kubectl-moncluster", may_use: &["moncluster-api"], must_not_use: &["rocksdb"] },
    Rule {
        name: "moncluster-k8s",
        may_use: &["mon-client", "mon-sim", "mon-types", "moncluster-wait"],
        must_not_use: &["rocksdb"],
    },
    Rule {
        name: "mon-nemesis",
        may_use: &["mon-types", "mon-client", "mon-interop", "mon-rocksdb", "mon-sim", "moncluster-wait"],
        must_not_use: &[],
    },
    Rule {
        name: "mon-fuzz",
        may_use: &["mon-options", "mon-types", "mon-cephx", "mon-wire", "mon-core", "mon-osdmap"],
        must_not_use: &["tokio", "rocksdb"],
    },
    Rule {
        name: "mon-interop",
        may_use: &["mon-client", "mon-types", "moncluster-gateway", "moncluster-wait"],
        must_not_use: &[],
    },
    Rule { name: "moncluster-gateway", may_use: &["mon-types"], must_not_use: IO_CRATES },
    Rule { name: "moncluster-docs", may_use: &[], must_not_use: &[] },
    Rule { name: "moncluster-wait", may_use: &[], must_not_use: &[] },
    Rule { name: "xtask", may_use: &[], must_not_use: &[] },
];

/// Checks the workspace against the rules. Dev-dependencies are exempt.
pub(super) fn check() -> Result<Vec<String>> {
    Ok(workspace_packages()?.iter().flat_map(complaints).collect())
}

fn complaints(package: &Value) -> Vec<String> {
    let name = package["name"].as_str().unwrap_or_default();
    let Some(rule) = RULES.iter().find(|rule| rule.name == name) else {
        return vec![format!(
            "{name}: no dependency rule; add it to ARCHITECTURE.md and xtask/src/tidy/arrows.rs"
        )];
    };
    let all = package["dependencies"].as_array().into_iter().flatten();
    let used =
        all.filter(|used| used["kind"].as_str() != Some("dev")).filter_map(|used| used["name"].as_str());
    used.filter_map(|used| {
        let is_workspace_crate = RULES.iter().any(|rule| rule.name == used);
        if is_workspace_crate && !rule.may_use.contains(&used) {
            Some(format!("{name} must not use {used}: see the arrows in ARCHITECTURE.md"))
        } else if rule.must_not_use.contains(&used) {
            Some(format!("{name} must not use {used}: that belongs to the daemon or the store"))
        } else {
            None
        }
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_workspace_and_external_dependencies_are_reported() {
        let package = serde_json::json!({
            "name": "mon-core",
            "dependencies": [
                {"name": "mon-types", "kind": null},
                {"name": "mon-wire", "kind": null},
                {"name": "tokio", "kind": null},
                {"name": "mon-store", "kind": "dev"},
            ],
        });
        let found = complaints(&package);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].contains("mon-wire") && found[1].contains("tokio"));
        assert_eq!(complaints(&serde_json::json!({"name": "mon-new", "dependencies": []})).len(), 1);
    }
}

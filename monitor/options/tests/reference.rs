//! docs/reference/options.md is generated from the option table. `MON_UPDATE_DOCS=1` rewrites it.

use std::collections::BTreeMap;
use std::path::Path;

use mon_options::{Kind, Row, Table, Update, rows, without_effect};
use mon_types::release::Release;

const INTRODUCTION: &str = "\
# Options
<!-- Generated from monitor/options/src/opt: MON_UPDATE_DOCS=1 cargo test -p mon-options --test reference -->

All options of the monitor. [Configuration](configuration.md) explains the sources and their precedence.

* Options marked * exist only in moncluster. All others are Ceph's and have Ceph's meaning. `mon run --help` and
  `ceph tell mon.a config help NAME` also describe them.
* The flag of `mon run` is the name with dashes, with or without the prefix `mon_`: `--mon-lease` or `--lease`.
* The environment variable is `MON_` and the name without the prefix `mon_`, in upper case: `MON_LEASE`, `MON_PAXOS_MIN`.
* A new value applies at once, from any source. With *(restart)* it applies at the next start, also from the config database. With
  *(local)* it applies at the next start, and never from the config database.

See also [defaults that differ from Ceph's](#defaults-that-differ-from-cephs) and [options without effect](#options-without-effect).
";

#[test]
fn the_reference_page_is_current() {
    let page = [INTRODUCTION, &honored(), &differing_defaults(), &not_honored()].concat();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/options.md");
    if std::env::var_os("MON_UPDATE_DOCS").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let is_current = std::fs::read_to_string(&path).unwrap() == page;
    assert!(is_current, "docs/reference/options.md is out of date: run this test with MON_UPDATE_DOCS=1");
}

fn honored() -> String {
    let mut groups = BTreeMap::<_, String>::new();
    for row in rows() {
        let star = if row.is_cephs { "" } else { " *" };
        let applies = match row.update {
            Update::Runtime => "",
            Update::Restart => " (restart)",
            Update::Local => " (local)",
        };
        let alias = row.alias.map(|alias| format!(". Also named `{alias}`")).unwrap_or_default();
        let line = format!(
            "| `{}`{star}{applies} | {} | {} | {}{alias} |\n",
            row.name,
            kind(row),
            default(row),
            row.help
        );
        groups.entry(row.group).or_default().push_str(&line);
    }
    let header = "| Option | Type | Default | Description |\n|---|---|---|---|\n";
    groups.iter().map(|(group, lines)| format!("\n## {}\n{header}{lines}", group.heading())).collect()
}

fn kind(row: &Row) -> String {
    let name = match row.kind {
        Kind::Bool => "bool",
        Kind::Integer => "int",
        Kind::Percent => return "percent".into(),
        Kind::Size => "size",
        Kind::Float => "float",
        Kind::Duration => "duration",
        Kind::Text | Kind::Secret => "string",
        Kind::Path => "path",
    };
    let spec = row.spec(Release::Tentacle);
    match (spec.min, spec.max) {
        (Some(min), Some(max)) => format!("{name}, {min} to {max}"),
        (Some(min), None) => format!("{name}, at least {min}"),
        (None, Some(max)) => format!("{name}, at most {max}"),
        (None, None) => name.into(),
    }
}

/// Returns the default, with each release in which it changes.
fn default(row: &Row) -> String {
    let mut defaults = Release::ALL
        .map(|release| (release, row.spec(release)))
        .map(|(release, spec)| (release, spec.daemon_default.unwrap_or(spec.default)))
        .to_vec();
    defaults.dedup_by_key(|(_, default)| *default);
    let shown =
        defaults.iter().map(|(release, default)| match (*release == Release::ALL[0], default.is_empty()) {
            (true, true) => String::new(),
            (true, false) => format!("`{default}`"),
            (false, _) => format!("; from {release} `{default}`"),
        });
    shown.collect()
}

fn differing_defaults() -> String {
    let lines = rows().filter_map(|row| {
        let (reason, cephs) = (row.default_reason?, Table::find_in_any(Release::Tentacle, row.name)?.default);
        Some(format!("| `{}` | {} | `{cephs}` | {reason} |\n", row.name, default(row)))
    });
    let header =
        "\n## Defaults that differ from Ceph's\n| Option | moncluster | Ceph | Reason |\n|---|---|---|---|\n";
    header.to_owned() + &lines.collect::<String>()
}

fn not_honored() -> String {
    let reasons: BTreeMap<_, _> = Release::ALL.into_iter().flat_map(without_effect).collect();
    let mut by_reason = BTreeMap::<_, Vec<_>>::new();
    for (name, reason) in reasons {
        by_reason.entry(reason).or_default().push(format!("`{name}`"));
    }
    let lines = by_reason.iter().map(|(reason, names)| format!("| {reason} | {} |\n", names.join(", ")));
    let header = "
## Options without effect
ceph-mon acts on these options, and moncluster does not. They are still stored, shown and sent to other daemons. The reply to
`ceph config set`, `ceph tell` and `injectargs` says that they have no effect, and so does the monitor's log. Options that are on
neither list, such as `mon_pg_warn_min_per_osd`, are read only by managers, OSDs or clients.

A few options belong to other daemons, although ceph-mon reads them too. moncluster ignores them without a warning: `osd_memory_base` and
`osd_memory_expected_fragmentation` (cache autotuning), `mon_client_max_log_entries_per_message` (the size of log messages), and up to
release 18 `filestore_merge_threshold` (checks of `expected_num_objects`) and `leveldb_*` (only for a LevelDB store).

| Reason | Options |
|---|---|
";
    header.to_owned() + &lines.collect::<String>()
}

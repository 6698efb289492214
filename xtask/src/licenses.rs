//! The licenses of the third-party code in the programs, for packages and images.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::gate::cargo;
use crate::image::PROGRAMS;
use crate::output::output;

/// The files that packages and images have in this directory below `/usr`.
pub(crate) const DIRECTORY: &str = "share/doc/moncluster";
/// The name of the generated file.
pub(crate) const FILE: &str = "THIRD-PARTY-LICENSES";

/// Directories in crates with the C and C++ libraries that they compile.
const VENDORED: [&str; 5] = ["", "rocksdb", "snappy", "jemalloc", "liblz4/lib"];
/// The Debian packages whose libraries are linked statically, or copied into images, if they are installed.
const SYSTEM: [&str; 10] = [
    "libbz2-dev",
    "libc6",
    "libgcc-s1",
    "liblz4-dev",
    "libnuma-dev",
    "librocksdb-dev",
    "libsnappy-dev",
    "liburing-dev",
    "libzstd-dev",
    "zlib1g-dev",
];

/// Returns the list of the programs' dependencies, followed by each distinct license text.
pub(crate) fn third_party() -> Result<String> {
    let mut document = String::from("Third-party code in moncluster\n\n");
    let mut texts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut add = |name: &str, path: &Path| {
        let text = String::from_utf8_lossy(&fs::read(path)?).trim().to_owned();
        texts.entry(text).or_default().insert(name.into());
        std::io::Result::Ok(())
    };
    for package in linked_crates()? {
        let [name, version, license, manifest] = ["name", "version", "license", "manifest_path"]
            .map(|field| package[field].as_str().unwrap_or_default());
        let authors = package["authors"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let authors: String = authors.map(|author| format!("; {author}")).collect();
        writeln!(document, "{name} {version}: {license}{authors}")?;
        let root = Path::new(manifest).parent().context("a manifest without a directory")?;
        for path in VENDORED.iter().flat_map(|directory| license_files(&root.join(directory))) {
            add(name, &path)?;
        }
    }
    for name in SYSTEM {
        let path = Path::new("/usr/share/doc").join(name).join("copyright");
        if path.exists() {
            writeln!(document, "{name}: the Debian package, whose source is at sources.debian.org")?;
            add(name, &path)?;
        }
    }
    // Debian's copyright files refer to these for glibc and for GCC's runtime libraries.
    for (name, license) in [("libc6", "LGPL-2.1"), ("libgcc-s1", "GPL-3")] {
        let path = Path::new("/usr/share/common-licenses").join(license);
        path.exists().then(|| add(name, &path)).transpose()?;
    }
    for (text, names) in texts {
        write!(document, "\n{:=<80}\n{}\n\n{text}\n", "", Vec::from_iter(names).join(", "))?;
    }
    Ok(document)
}

/// Returns the metadata of the crates from registries that are compiled into the programs.
fn linked_crates() -> Result<Vec<Value>> {
    let mut tree = cargo();
    tree.args(["tree", "--locked", "--edges=normal,no-proc-macro", "--prefix=none"]);
    let tree = output(tree.args(PROGRAMS.iter().flat_map(|(_, package)| ["-p", package])))?;
    let linked: BTreeSet<Vec<&str>> = tree.lines().map(|line| line.split(' ').take(2).collect()).collect();
    let host = output(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let metadata = output(cargo().args([
        "metadata",
        "--locked",
        "--format-version=1",
        "--filter-platform",
        host.trim(),
    ]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let is_linked = |package: &&Value| {
        let [name, version] = ["name", "version"].map(|field| package[field].as_str().unwrap_or_default());
        !package["source"].is_null() && linked.contains(&vec![name, &format!("v{version}")])
    };
    Ok(metadata["packages"].as_array().context("no packages")?.iter().filter(is_linked).cloned().collect())
}

fn license_files(directory: &Path) -> Vec<PathBuf> {
    let is_license = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy().to_uppercase();
        // moncluster takes RocksDB under Apache-2.0. Its COPYING is the alternative, GPL-2.0.
        let is_taken = !path.ends_with("rocksdb/COPYING");
        path.is_file()
            && is_taken
            && ["LICEN", "COPY", "NOTICE", "UNLICENSE"].iter().any(|it| name.starts_with(it))
    };
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .filter(is_license)
        .collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_document_has_the_linked_libraries_and_no_test_crate() {
        let document = super::third_party().unwrap();
        for expected in ["\nring 0.", "\nkube ", "Jason Evans", "The LevelDB Authors", "Yann Collet"] {
            assert!(document.contains(expected), "{expected}");
        }
        assert!(!document.contains("\nproptest ") && !document.contains("\nmon-core "));
    }
}

//! Finds the system's RocksDB.

use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::Result;

/// The RocksDB versions of Debian 12 and 13. The monitor writes RocksDB's WAL itself and Ceph must open its stores,
/// so a version is added here only after `cargo test -p mon-rocksdb` has passed with it, including the cases with
/// Ceph's tools.
const TESTED: [&str; 2] = ["7.8", "9.10"];

/// Distributions build RocksDB with some of these, and an archive does not say with which. The linker drops the others.
const DEPENDENCIES: [&str; 7] = ["bz2", "lz4", "numa", "snappy", "uring", "z", "zstd"];

/// Returns the files to link for the RocksDB in one of the standard library directories.
pub(crate) fn find() -> Result<Vec<PathBuf>> {
    let multiarch = format!("/usr/lib/{}-linux-gnu", env::var("CARGO_CFG_TARGET_ARCH")?);
    let folders = [multiarch.as_str(), "/usr/lib64", "/usr/lib", "/usr/local/lib"];
    let folder = folders.iter().map(Path::new).find(|folder| library(folder, "rocksdb").is_some());
    inputs(folder.ok_or(
        "no RocksDB is installed (Debian: apt install librocksdb-dev, then cargo clean -p mon-rocksdb)",
    )?)
}

/// Returns the files to link for the RocksDB in `folder`.
pub(crate) fn inputs(folder: &Path) -> Result<Vec<PathBuf>> {
    let rocksdb =
        library(folder, "rocksdb").ok_or_else(|| format!("{} has no librocksdb", folder.display()))?;
    let header =
        folder.ancestors().map(|prefix| prefix.join("include/rocksdb/version.h")).find(|path| path.exists());
    let header = header.ok_or_else(|| format!("cannot find rocksdb/version.h for {}", rocksdb.display()))?;
    let version = version(&fs::read_to_string(&header)?)
        .ok_or_else(|| format!("{} names no version", header.display()))?;
    if !TESTED.contains(&version.as_str()) {
        let (path, tested) = (rocksdb.display(), TESTED.join(" and "));
        return Err(format!("{path} is RocksDB {version}, but only {tested} are supported").into());
    }
    println!("cargo::rerun-if-changed={}", rocksdb.display());
    let dependencies =
        DEPENDENCIES.iter().filter_map(|name| library(folder, name).or_else(|| compiler_archive(name)));
    Ok([rocksdb].into_iter().chain(dependencies).collect())
}

/// Finds a static library on the C++ compiler's search path.
pub(crate) fn compiler_archive(name: &str) -> Option<PathBuf> {
    let mut compiler = cc::Build::new().cpp(true).cargo_metadata(false).try_get_compiler().ok()?.to_command();
    let printed = compiler.arg(format!("-print-file-name=lib{name}.a")).output().ok()?.stdout;
    Some(PathBuf::from(String::from_utf8(printed).ok()?.trim())).filter(|path| path.is_absolute())
}

/// Finds a library, preferring the static one: in a shared RocksDB, internal calls and thread-local variables are
/// slower.
fn library(folder: &Path, name: &str) -> Option<PathBuf> {
    ["a", "so"].iter().map(|ending| folder.join(format!("lib{name}.{ending}"))).find(|path| path.exists())
}

fn version(header: &str) -> Option<String> {
    let number = |name| header.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    Some(format!("{}.{}", number("#define ROCKSDB_MAJOR ")?, number("#define ROCKSDB_MINOR ")?))
}

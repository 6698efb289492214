//! Compiles the RocksDB source that `librocksdb-sys` bundles.

use std::fs;
use std::path::{Path, PathBuf};

use crate::{Result, variable};

/// The version in the `librocksdb-sys` that Cargo.toml pins.
pub(crate) const VERSION: &str = "8.1";

const DEFINES: [&str; 7] = [
    "OS_LINUX",
    "ROCKSDB_PLATFORM_POSIX",
    "ROCKSDB_LIB_IO_POSIX",
    "ROCKSDB_SUPPORT_THREAD_LOCAL",
    "NDEBUG",
    "LZ4",
    "SNAPPY",
];

/// Compiles RocksDB; returns the files to link.
pub(crate) fn compile(out: &Path) -> Result<Vec<PathBuf>> {
    let root = variable("DEP_ROCKSDB_CARGO_MANIFEST_DIR")?;
    let mut build = compiler(&root);
    build.includes(
        ["rocksdb", "rocksdb/include", "rocksdb/third-party/gtest-1.8.1/fused-src"]
            .map(|path| root.join(path)),
    );
    build.include(variable("DEP_LZ4_INCLUDE")?);
    for name in DEFINES {
        build.define(name, "1");
    }
    let sources = fs::read_to_string(root.join("rocksdb_lib_sources.txt"))?;
    let sources = sources.split_whitespace().filter(|file| *file != "util/build_version.cc");
    build.files(sources.map(|file| root.join("rocksdb").join(file))).file(root.join("build_version.cc"));
    build.try_compile("bundled_rocksdb")?;
    Ok(vec![out.join("libbundled_rocksdb.a"), snappy(out)?, variable("DEP_LZ4_ROOT")?.join("liblz4.a")])
}

/// Returns Snappy for a RocksDB that `librocksdb-sys` has compiled. That crate compiles Snappy too, unless
/// `SNAPPY_LIB_DIR` is set.
pub(crate) fn snappy_if_missing(out: &Path) -> Result<Vec<PathBuf>> {
    let compiled = variable("DEP_ROCKSDB_OUT_DIR")?.join("libsnappy.a");
    Ok(vec![if compiled.exists() { compiled } else { snappy(out)? }])
}

/// Compiles Snappy. The monitor writes LZ4, but Ceph's offline tools write Snappy.
fn snappy(out: &Path) -> Result<PathBuf> {
    let root = variable("DEP_ROCKSDB_CARGO_MANIFEST_DIR")?;
    let files =
        ["snappy.cc", "snappy-sinksource.cc", "snappy-c.cc"].map(|file| root.join("snappy").join(file));
    compiler(&root).define("NDEBUG", "1").files(files).try_compile("bundled_snappy")?;
    Ok(out.join("libbundled_snappy.a"))
}

fn compiler(root: &Path) -> cc::Build {
    let mut build = cc::Build::new();
    // Debug information would make the archive a gigabyte. Newer compilers no longer include <cstdint> by way of other headers.
    build
        .cpp(true)
        .std("c++17")
        .debug(false)
        .warnings(false)
        .cargo_metadata(false)
        .flags(["-w", "-include", "cstdint"]);
    build.include(root).include(root.join("snappy"));
    build
}

//! Links what a static RocksDB needs, which an archive does not say itself.

use std::path::PathBuf;

/// Distributions build RocksDB with some of these, and their package of it depends on those. The linker drops the others.
const LIBRARIES: [&str; 7] = ["bz2", "lz4", "numa", "snappy", "uring", "z", "zstd"];

fn main() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    let Some(folder) = std::env::var_os("ROCKSDB_LIB_DIR").map(PathBuf::from) else { return };
    for name in LIBRARIES.iter().filter(|name| folder.join(format!("lib{name}.so")).exists()) {
        println!("cargo::rustc-link-lib={name}");
    }
}

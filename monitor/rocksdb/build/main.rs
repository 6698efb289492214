//! Chooses the RocksDB to link: the system's, if its version is one that the store is tested with, or else the source that
//! `librocksdb-sys` bundles. docs/guides/install.md lists the versions.
//!
//! `librocksdb-sys` cannot make that choice: it compiles its source unless `ROCKSDB_LIB_DIR` is set. So `.cargo/config.toml` sets
//! the variable to `auto`, that crate only asks the linker for `-lrocksdb`, and this script writes what that name resolves to.

mod bundled;
mod system;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() {
    if let Err(error) = run() {
        println!("cargo::error={error}");
    }
}

fn run() -> Result<()> {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    let out = variable("OUT_DIR")?;
    println!("cargo::rustc-link-search=native={}", out.display());
    link_cxx_runtime_statically(&out)?;
    if variable("DEP_ROCKSDB_OUT_DIR")?.join("librocksdb.a").exists() {
        // Outside the checkout (`cargo install --git`), or with ROCKSDB_COMPILE=1.
        println!("cargo::warning=using the bundled RocksDB {}", bundled::VERSION);
        return resolve(&out, "snappy", &bundled::snappy_if_missing(&out)?);
    }
    let requested = variable("ROCKSDB_LIB_DIR")?;
    let inputs = if requested == Path::new("auto") {
        system::find().or_else(|reason| {
            println!(
                "cargo::warning={reason}; compiled the bundled RocksDB {} instead, which takes about 30 minutes of CPU time",
                bundled::VERSION
            );
            bundled::compile(&out)
        })?
    } else {
        system::inputs(&requested)
            .map_err(|reason| format!("{reason}; unset ROCKSDB_LIB_DIR to use the bundled RocksDB"))?
    };
    resolve(&out, "rocksdb", &inputs)?;
    resolve(&out, "snappy", &inputs)
}

/// With the C++ runtime inside it, `mon` runs on other distributions than the one that built it, Ceph's EL9 images among them.
fn link_cxx_runtime_statically(out: &Path) -> Result<()> {
    let Some(archive) = system::compiler_archive("stdc++") else { return Ok(()) };
    println!("cargo::rerun-if-changed=build/arc4random.c");
    cc::Build::new().file("build/arc4random.c").cargo_metadata(false).try_compile("arc4random")?;
    resolve(out, "stdc++", &[archive, out.join("libarc4random.a")])
}

/// Writes a linker script that makes `-lNAME` mean these files.
fn resolve(out: &Path, name: &str, inputs: &[PathBuf]) -> Result<()> {
    let quoted: Vec<_> = inputs.iter().map(|path| format!("\"{}\"", path.display())).collect();
    Ok(fs::write(out.join(format!("lib{name}.so")), format!("GROUP(AS_NEEDED({}))\n", quoted.join(" ")))?)
}

fn variable(name: &str) -> Result<PathBuf> {
    Ok(env::var_os(name).ok_or_else(|| format!("{name} is not set"))?.into())
}

//! Checks what a binary needs from its host.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// The minor version of EL9's glibc. Ceph's images are based on EL9.
pub(super) const GLIBC_MAX: u32 = 34;
/// The minor version of the glibc on which releases are built.
pub(super) const GLIBC_DEBIAN_12: u32 = 36;
/// glibc, and libgcc_s, which glibc itself depends on.
const ALLOWED: [&str; 4] = ["libc.so.", "libm.so.", "ld-linux", "libgcc_s.so."];

/// Returns the minor version of the oldest glibc that runs the binary. Fails if the binary needs another library.
pub(super) fn glibc_needed(binary: &Path) -> Result<u32> {
    parse(&super::output(Command::new("objdump").arg("--private-headers").arg(binary))?)
}

fn parse(headers: &str) -> Result<u32> {
    for library in headers.lines().filter_map(|line| line.trim().strip_prefix("NEEDED")).map(str::trim) {
        ensure!(
            ALLOWED.iter().any(|start| library.starts_with(start)),
            "mon needs {library}: install the package with its static archive, and build again"
        );
    }
    let versions = headers.split_whitespace().filter_map(|word| word.strip_prefix("GLIBC_2."));
    versions
        .filter_map(|rest| rest.split('.').next()?.parse().ok())
        .max()
        .context("objdump lists no glibc version")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_symbol_version_counts_and_other_libraries_are_rejected() {
        let headers = "  NEEDED  libc.so.6\n 0x1 0x00 04 GLIBC_2.2.5\n 0x2 0x00 05 GLIBC_2.36\n 0x3 0x00 06 GLIBC_2.4\n";
        assert_eq!(parse(headers).unwrap(), 36);
        let error = parse(&format!("  NEEDED  libsnappy.so.1\n{headers}")).unwrap_err();
        assert!(error.to_string().starts_with("mon needs libsnappy.so.1"), "{error}");
    }
}

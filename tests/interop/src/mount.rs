//! A Ceph client that has mounted CephFS: libcephfs, driven by `files.py`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout, Stdio};

use anyhow::{Context, Result, ensure};

use crate::cluster::Cluster;

pub(crate) struct Mount {
    process: Child,
    requests: ChildStdin,
    replies: BufReader<ChildStdout>,
}

/// A directory of files whose writes were acknowledged.
#[derive(Debug)]
pub(crate) struct Filled {
    folder: &'static str,
    count: u32,
    /// The longest time that one write took, in milliseconds.
    pub(crate) gap_ms: u32,
}

impl Mount {
    pub(crate) fn new(cluster: &Cluster) -> Result<Self> {
        std::fs::write(cluster.path("files.py"), include_str!("files.py"))?;
        let mut python = cluster.ceph_root.tool_within(600, "python3");
        python.arg(cluster.chroot_path("files.py")).arg(cluster.chroot_path("ceph.conf"));
        let mut process = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let orders = process.stdin.take().context("no input")?;
        let answers = BufReader::new(process.stdout.take().context("no output")?);
        Ok(Self { process, requests: orders, replies: answers })
    }

    /// Runs `put PATH TEXT`, `get PATH`, `mkdir PATH` or `pin FOLDER RANK`.
    pub(crate) fn run(&mut self, request: &str) -> Result<String> {
        writeln!(self.requests, "{request}")?;
        let mut line = String::new();
        ensure!(self.replies.read_line(&mut line)? > 0, "the CephFS client exited at '{request}'");
        Ok(line.trim_end().to_owned())
    }

    /// Writes files into a new directory before, during and after `action`.
    pub(crate) fn fill_while(
        &mut self,
        folder: &'static str,
        action: impl FnOnce() -> Result<()>,
    ) -> Result<Filled> {
        self.run(&format!("mkdir {folder}"))?;
        self.run(&format!("fill {folder}"))?;
        action()?;
        let answer = self.run("enough")?;
        let (count, gap_ms) = answer.split_once(' ').context("no count of files")?;
        Ok(Filled { folder, count: count.parse()?, gap_ms: gap_ms.parse()? })
    }

    pub(crate) fn check(&mut self, Filled { folder, count, .. }: &Filled) -> Result<()> {
        let differing = self.run(&format!("differing {folder} {count}"))?;
        ensure!(differing.is_empty(), "files in {folder} differ from what was written: {differing}");
        Ok(())
    }

    pub(crate) fn unmount(mut self) -> Result<()> {
        drop(self.requests);
        let end = self.process.wait()?;
        ensure!(end.success(), "the CephFS client exited with {end}");
        Ok(())
    }
}

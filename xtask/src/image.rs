//! The container image: the programs and exactly the shared libraries that they need, as one archive for `docker
//! load`, `ctr images import`, `podman load` and `kind load image-archive`. No container tool is needed to build
//! it.
//!
//! The archive is reproducible: files are sorted, their times are zero, and nothing is compressed.

mod archive;
mod base;
pub(crate) mod drop_in;
mod files;
mod layer;
mod libraries;
mod unpack;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::gate::{Build, cargo};
use crate::output::output;
use crate::report::Report;
use crate::{licenses, paths};
pub(crate) use unpack::unpack;

use archive::Image;
use files::Files;

/// The image's name when no registry is used.
pub(crate) const NAME: &str = "localhost/moncluster";
/// The image's user: Ceph's uid in the images that Rook runs, so that data directories can move between them.
const USER: u32 = 167;
/// Maximum size of the image in bytes.
const SIZE_MAX: u64 = 80_000_000;
const UNIX_EPOCH: &str = "1970-01-01T00:00:00Z";

/// The programs, and the packages that they come from.
pub(crate) const PROGRAMS: [(&str, &str); 3] = [
    ("mon", "mon-daemon"),
    ("moncluster-operator", "moncluster-operator"),
    ("kubectl-moncluster", "kubectl-moncluster"),
];

/// Builds the programs in a profile and packs them. Returns the archive's path.
pub(crate) fn image(
    profile: &str,
    out: Option<PathBuf>,
    build: Build<'_>,
    report: &mut Report,
) -> Result<Option<PathBuf>> {
    let built = if profile == "dev" {
        build(&PROGRAMS.map(|(name, _)| name), report)
    } else {
        let mut build = cargo();
        build.args(["build", "--locked", "--profile", profile]);
        build.args(PROGRAMS.iter().flat_map(|(_, package)| ["-p", package]));
        report.step(&format!("build the programs of the image ({profile})"), &mut build)
    };
    built.then(|| of_built_programs(profile, out, report)).transpose()
}

/// Packs the programs that were built in a profile. Returns the archive's path.
pub(crate) fn of_built_programs(profile: &str, out: Option<PathBuf>, report: &mut Report) -> Result<PathBuf> {
    let folder = paths::target_of(profile);
    let out = out.unwrap_or_else(|| folder.join("moncluster-image.tar"));
    let size = pack(&folder, tag(), &out)?;
    report.line(&format!("    {}: {:.1} MB as {NAME}:{}", out.display(), size as f64 / 1e6, tag()));
    ensure!(
        matches!(profile, "dev" | "demo") || size <= SIZE_MAX,
        "the image has {size} bytes, more than {SIZE_MAX}: see what has grown"
    );
    report.pass();
    Ok(out)
}

/// Returns the image's tag: the version of the workspace.
pub(crate) fn tag() -> &'static str {
    env!("CARGO_PKG_VERSION")
}

/// Packs the programs in a directory. Returns the archive's size.
pub(crate) fn pack(folder: &Path, tag: &str, out: &Path) -> Result<u64> {
    let scratch = folder.join("image");
    fs::create_dir_all(&scratch)?;
    let mut layer = Files::new(Vec::new());
    for name in ["etc", "tmp", "usr", "usr/bin", "usr/lib", "var", "var/lib", "var/lib/ceph", "run"] {
        layer.directory(name)?;
    }
    // The loader and its search paths expect the symlinks that Debian has.
    for name in ["lib", "lib64", "bin"] {
        layer.symlink(name, &format!("usr/{name}"))?;
    }
    layer.file(
        "etc/passwd",
        format!("root:x:0:0::/:\nceph:x:{USER}:{USER}::/var/lib/ceph:\n").as_bytes(),
        0o644,
    )?;
    layer.file("etc/group", format!("root:x:0:\nceph:x:{USER}:\n").as_bytes(), 0o644)?;
    ["usr/share", "usr/share/doc"].iter().try_for_each(|name| layer.directory(name))?;
    add_licenses(&mut layer)?;
    let mut programs = Vec::new();
    for (name, _) in PROGRAMS {
        let stripped = scratch.join(name);
        output(Command::new("strip").arg("-o").arg(&stripped).arg(folder.join(name)))?;
        layer.file(&format!("usr/bin/{name}"), &fs::read(&stripped)?, 0o755)?;
        programs.push(stripped);
    }
    for library in libraries::needed(&programs)? {
        let place =
            Path::new("usr").join(library.strip_prefix("/usr").or_else(|_| library.strip_prefix("/"))?);
        let content = fs::read(&library).with_context(|| format!("cannot read {}", library.display()))?;
        layer.file(&place.display().to_string(), &content, 0o755)?;
    }
    let image = Image {
        name: format!("{NAME}:{tag}"),
        layer: layer.finish()?,
        entrypoint: vec!["/usr/bin/mon".to_owned()],
        user: format!("{USER}:{USER}"),
        labels: labels(),
        created: created(),
    };
    image.write(out)
}

fn add_licenses(layer: &mut Files<impl std::io::Write>) -> Result<()> {
    let directory = format!("usr/{}", licenses::DIRECTORY);
    layer.directory(&directory)?;
    for (name, content) in [
        ("LICENSE", include_str!("../../LICENSE")),
        ("NOTICE", include_str!("../../NOTICE")),
        (licenses::FILE, &licenses::third_party()?),
    ] {
        layer.file(&format!("{directory}/{name}"), content.as_bytes(), 0o644)?;
    }
    Ok(())
}

/// Writes an image of one statically linked program.
pub(crate) fn of_one_program(name: &str, program: &str, content: &[u8], out: &Path) -> Result<()> {
    let mut layer = Files::new(Vec::new());
    layer.file(program, content, 0o755)?;
    let image = Image {
        name: name.to_owned(),
        layer: layer.finish()?,
        entrypoint: vec![format!("/{program}")],
        user: "65535:65535".to_owned(),
        labels: Vec::new(),
        created: UNIX_EPOCH.to_owned(),
    };
    image.write(out).map(drop)
}

fn labels() -> Vec<(&'static str, String)> {
    let revision = git(&["rev-parse", "HEAD"]).unwrap_or_else(|_| "unknown".to_owned());
    vec![
        (
            "org.opencontainers.image.description",
            "A Ceph monitor in Rust and its Kubernetes operator".to_owned(),
        ),
        ("org.opencontainers.image.licenses", "Apache-2.0".to_owned()),
        ("org.opencontainers.image.revision", revision),
        ("org.opencontainers.image.title", "moncluster".to_owned()),
        ("org.opencontainers.image.version", tag().to_owned()),
    ]
}

/// Returns the time of the commit, which is the same for every build. A source archive has no commit.
fn created() -> String {
    git(&["log", "-1", "--format=%cd", "--date=format-local:%Y-%m-%dT%H:%M:%SZ"])
        .unwrap_or_else(|_| UNIX_EPOCH.to_owned())
}

pub(crate) fn git(arguments: &[&str]) -> Result<String> {
    Ok(output(Command::new("git").args(arguments).env("TZ", "UTC"))?.trim().to_owned())
}

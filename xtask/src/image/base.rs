//! Reads the image that a layer is added to: an OCI or docker archive, or a root directory.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufReader, BufWriter, Write};
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use super::archive::architecture;
use super::layer::Layer;

/// Directories of a root whose contents belong to a running system.
const VOLATILE: [&str; 5] = ["dev", "proc", "run", "sys", "tmp"];
/// Maximum number of nested indexes before a manifest.
const INDEX_DEPTH_MAX: usize = 4;

#[derive(Debug)]
pub(super) struct Base {
    pub(super) config: Value,
    pub(super) layers: Vec<Layer>,
}

impl Base {
    /// Reads a base image. Its layers are stored as files in `scratch`.
    pub(super) fn read(path: &Path, scratch: &Path) -> Result<Self> {
        let base = match path.is_dir() {
            true => Self::of_root(path, scratch),
            false => Self::of_archive(path, scratch),
        }?;
        let found = base.config["architecture"].as_str().unwrap_or("unknown");
        ensure!(
            found == architecture(),
            "its architecture is {found}, but this machine builds for {}",
            architecture()
        );
        Ok(base)
    }

    fn of_root(root: &Path, scratch: &Path) -> Result<Self> {
        ensure!(
            root.join("usr/bin").is_dir(),
            "it has no usr/bin: give a root directory or an image archive"
        );
        ensure!(
            !scratch.canonicalize()?.starts_with(root.canonicalize()?),
            "the output must be outside of it"
        );
        let path = scratch.join("root.tar");
        let mut archive = tar::Builder::new(BufWriter::new(File::create(&path)?));
        archive.follow_symlinks(false);
        archive.sparse(false);
        append_directory(&mut archive, root, Path::new(""))?;
        archive.into_inner()?.flush()?;
        let layer = Layer::open(&path)?;
        let config = json!({
            "architecture": architecture(),
            "os": "linux",
            "config": {"Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]},
            "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", layer.digest)]},
            "history": [{"created_by": "a root directory"}],
        });
        Ok(Self { config, layers: vec![layer] })
    }

    fn of_archive(path: &Path, scratch: &Path) -> Result<Self> {
        let layout = scratch.join("base");
        let unpacked = tar::Archive::new(BufReader::new(File::open(path)?)).unpack(&layout);
        unpacked.context("not an uncompressed tar archive: save it with `podman save` or `docker save`")?;
        let layout = layout.canonicalize()?;
        let (config, layers) = match layout.join("manifest.json").exists() {
            true => docker_paths(&layout)?,
            false => oci_paths(&layout)?,
        };
        let config = read_json(&layout, &config)?;
        let layers = layers.iter().map(|name| Layer::open(&member(&layout, name)?));
        let layers = layers.collect::<Result<Vec<_>>>()?;
        let listed = config["rootfs"]["diff_ids"].as_array().map_or(0, Vec::len);
        ensure!(listed == layers.len(), "its config lists {listed} layers, its manifest {}", layers.len());
        ensure!(config["config"].is_object(), "its config is invalid");
        Ok(Self { config, layers })
    }

    /// Returns the contents of those `paths` that a container of the image would see. A link has empty content.
    pub(super) fn files<'a>(&self, paths: &[&'a str]) -> Result<BTreeMap<&'a str, Vec<u8>>> {
        let mut found = BTreeMap::new();
        for layer in &self.layers {
            layer.visit(|path, content| {
                for wanted in paths {
                    if path == *wanted {
                        let mut bytes = Vec::new();
                        content.read_to_end(&mut bytes)?;
                        found.insert(*wanted, bytes);
                    } else if path.replace("/.wh.", "/") == *wanted {
                        found.remove(wanted);
                    }
                }
                Ok(())
            })?;
        }
        Ok(found)
    }
}

fn append_directory(archive: &mut tar::Builder<impl Write>, root: &Path, directory: &Path) -> Result<()> {
    let mut entries = fs::read_dir(root.join(directory))?.collect::<Result<Vec<_>, _>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let (name, kind) = (directory.join(entry.file_name()), entry.file_type()?);
        if !kind.is_socket() {
            let appended = archive.append_path_with_name(entry.path(), &name);
            appended.with_context(|| format!("cannot archive {}", name.display()))?;
        }
        if kind.is_dir() && !VOLATILE.iter().any(|volatile| name == Path::new(volatile)) {
            append_directory(archive, root, &name)?;
        }
    }
    Ok(())
}

/// Returns the paths of the config and of the layers in a docker archive.
fn docker_paths(layout: &Path) -> Result<(String, Vec<String>)> {
    let manifest = read_json(layout, "manifest.json")?;
    let [image] = list(&manifest) else { bail!("it holds {} images: save only one", list(&manifest).len()) };
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    Ok((text(&image["Config"]), list(&image["Layers"]).iter().map(text).collect()))
}

/// Returns the paths of the config and of the layers in an OCI layout, for this machine's architecture.
fn oci_paths(layout: &Path) -> Result<(String, Vec<String>)> {
    let blob = |descriptor: &Value| {
        format!("blobs/{}", descriptor["digest"].as_str().unwrap_or_default().replace(':', "/"))
    };
    let mut document = read_json(layout, "index.json")?;
    for _ in 0..INDEX_DEPTH_MAX {
        let fits =
            |entry: &&Value| entry["platform"]["architecture"].as_str().is_none_or(|it| it == architecture());
        let images: Vec<_> = list(&document["manifests"]).iter().filter(fits).map(blob).collect();
        let [image] = &images[..] else {
            bail!("it holds {} images for {}: save exactly one", images.len(), architecture())
        };
        document = read_json(layout, image)?;
        if document["layers"].is_array() {
            return Ok((blob(&document["config"]), list(&document["layers"]).iter().map(blob).collect()));
        }
    }
    bail!("its index leads to no manifest")
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Resolves a file of the unpacked archive. Names and links must not lead outside it.
fn member(layout: &Path, name: &str) -> Result<PathBuf> {
    let path =
        layout.join(name).canonicalize().ok().filter(|path| path.starts_with(layout) && path.is_file());
    path.with_context(|| format!("it has no file '{name}': is it an image archive?"))
}

fn read_json(layout: &Path, name: &str) -> Result<Value> {
    serde_json::from_slice(&fs::read(member(layout, name)?)?).with_context(|| format!("{name} is not JSON"))
}

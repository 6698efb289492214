//! Writes an image as an OCI layout that is also a docker archive: both describe the same blobs.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::BufWriter;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::files::Files;
use super::layer::{Layer, digest};

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// An image of one layer.
#[derive(Debug)]
pub(crate) struct Image {
    /// The image's name and tag.
    pub(crate) name: String,
    /// The files, as a tar archive.
    pub(crate) layer: Vec<u8>,
    /// The default entrypoint.
    pub(crate) entrypoint: Vec<String>,
    pub(crate) user: String,
    /// Labels, sorted.
    pub(crate) labels: Vec<(&'static str, String)>,
    /// Creation time, in RFC 3339 format.
    pub(crate) created: String,
}

impl Image {
    /// Writes the archive and returns its size in bytes.
    pub(crate) fn write(self, out: &Path) -> Result<u64> {
        let scratch = scratch_beside(out)?;
        let path = scratch.path().join("layer.tar");
        fs::write(&path, self.layer)?;
        let layer = Layer::open(&path)?;
        let labels: serde_json::Map<String, Value> =
            self.labels.into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
        let config = json!({
            "created": self.created,
            "architecture": architecture(),
            "os": "linux",
            "config": {
                "User": self.user,
                "Env": ["PATH=/usr/bin"],
                "Entrypoint": self.entrypoint,
                "WorkingDir": "/",
                "Labels": labels,
            },
            "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", layer.digest)]},
            "history": [{"created": self.created, "created_by": "cargo xtask image"}],
        });
        write(&self.name, &config, &[layer], out)
    }
}

/// Returns the OCI name of this machine's architecture.
pub(super) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// Creates a temporary directory on the file system of the output, since /tmp may be too small for an image.
pub(super) fn scratch_beside(out: &Path) -> Result<tempfile::TempDir> {
    let directory = std::path::absolute(out)?.with_file_name("");
    tempfile::tempdir_in(&directory).with_context(|| format!("cannot write to {}", directory.display()))
}

/// Writes the archive of an image with this name and tag. Returns its size in bytes.
pub(super) fn write(name: &str, config: &Value, layers: &[Layer], out: &Path) -> Result<u64> {
    let config = config.to_string();
    let described = layers.iter().map(|layer| describe(&layer.media_type(), &layer.digest, layer.size));
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": describe_text("application/vnd.oci.image.config.v1+json", &config),
        "layers": described.collect::<Vec<_>>(),
    })
    .to_string();
    let tag = name.rsplit_once(':').map_or("latest", |(_, tag)| tag);
    let mut entry = describe_text(MANIFEST, &manifest);
    entry["annotations"] =
        json!({"io.containerd.image.name": name, "org.opencontainers.image.ref.name": tag});
    let index = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.index.v1+json",
        "manifests": [entry],
    });
    let blob = |digest: &str| format!("blobs/sha256/{digest}");
    let docker = json!([{
        "Config": blob(&digest(config.as_bytes())),
        "RepoTags": [name],
        "Layers": layers.iter().map(|layer| blob(&layer.digest)).collect::<Vec<_>>(),
    }]);

    let file = File::create(out).with_context(|| format!("cannot write {}", out.display()))?;
    let mut files = Files::new(BufWriter::new(file));
    files.directory("blobs")?;
    files.directory("blobs/sha256")?;
    for text in [&config, &manifest] {
        files.file(&blob(&digest(text.as_bytes())), text.as_bytes(), 0o644)?;
    }
    let mut written = BTreeSet::new();
    for layer in layers.iter().filter(|layer| written.insert(layer.digest.clone())) {
        files.stream(&blob(&layer.digest), File::open(&layer.path)?, layer.size, 0o644)?;
    }
    files.file("index.json", index.to_string().as_bytes(), 0o644)?;
    files.file("manifest.json", docker.to_string().as_bytes(), 0o644)?;
    files.file("oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#, 0o644)?;
    files.finish()?;
    Ok(fs::metadata(out)?.len())
}

fn describe(media_type: &str, digest: &str, size: u64) -> Value {
    json!({"mediaType": media_type, "digest": format!("sha256:{digest}"), "size": size})
}

fn describe_text(media_type: &str, text: &str) -> Value {
    describe(media_type, &digest(text.as_bytes()), text.len() as u64)
}

use tempfile::TempDir;

use super::*;

fn root(version: &str) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for directory in ["usr/bin", "tmp"] {
        fs::create_dir_all(root.path().join(directory)).unwrap();
    }
    fs::write(root.path().join(CEPH), format!("#!/usr/bin/python3\nCEPH_GIT_NICE_VER = \"{version}\"\n"))
        .unwrap();
    fs::write(root.path().join(CEPH_MON), "the original").unwrap();
    fs::write(root.path().join("tmp/left-over"), "x").unwrap();
    root
}

fn rejection(path: &Path) -> String {
    let scratch = tempfile::tempdir().unwrap();
    format!("{:#}", CephImage::read(path, scratch.path()).err().unwrap())
}

/// Builds an OCI archive as skopeo writes it: without docker's manifest, and with a compressed layer.
fn oci_archive(root: &Path, scratch: &Path) -> PathBuf {
    let Base { config, layers } = Base::read(root, scratch).unwrap();
    output(Command::new("gzip").arg(&layers[0].path)).unwrap();
    let compressed = Layer::open(&layers[0].path.with_extension("tar.gz")).unwrap();
    let path = scratch.join("stock.tar");
    archive::write("ceph:v20", &config, &[compressed], &path).unwrap();
    output(Command::new("tar").args(["--delete", "manifest.json", "-f"]).arg(&path)).unwrap();
    path
}

#[test]
fn one_layer_is_added() {
    let (root, scratch) = (root("20.2.4"), [(); 3].map(|()| tempfile::tempdir().unwrap()));
    let [first, second, third] = scratch.each_ref().map(TempDir::path);
    let ceph = CephImage::read(&oci_archive(root.path(), first), second).unwrap();
    let ceph_digest = ceph.base.layers[0].digest.clone();
    let out = first.join("out.tar");
    ceph.write_with(Path::new("/bin/ls"), "ceph:ours", second, &out).unwrap();

    let image = Base::read(&out, third).unwrap();
    let [kept, added] = &image.layers[..] else { panic!("{image:?}") };
    assert!(kept.digest == ceph_digest && kept.media_type().ends_with("+gzip"));
    assert_eq!(image.config["rootfs"]["diff_ids"][1], format!("sha256:{}", added.digest));
    let files = image.files(&[ORIGINAL_MON, "tmp/left-over"]).unwrap();
    assert_eq!(files, [(ORIGINAL_MON, b"the original".to_vec())].into());
    assert!(rejection(&out).contains("already has moncluster"));
}

mod system_tier {
    use super::*;

    #[test]
    fn the_added_program_needs_nothing_of_the_image() {
        let (root, scratch) = (root("20.2.4"), [(); 3].map(|()| tempfile::tempdir().unwrap()));
        let [first, second, third] = scratch.each_ref().map(TempDir::path);
        let (out, alone) = (first.join("out.tar"), first.join("alone"));
        let ceph = CephImage::read(root.path(), second).unwrap();
        ceph.write_with(Path::new("/bin/ls"), "ceph:ours", second, &out).unwrap();
        let added = Base::read(&out, third).unwrap().layers.pop().unwrap();
        tar::Archive::new(File::open(&added.path).unwrap()).unpack(&alone).unwrap();
        output(Command::new("chroot").arg(&alone).arg("/usr/bin/ceph-mon")).unwrap();
    }
}

#[test]
fn other_images_are_rejected_with_the_reason() {
    for version in ["18.2.1-229.el9cp", "19.2.3", "20.2.4"] {
        assert_eq!(supported_version(&format!("CEPH_GIT_NICE_VER=\"{version}\"")).unwrap(), version);
    }
    for version in ["17.2.9", "21.2.0", "20.3.0-1-gabc", "Development"] {
        assert!(rejection(root(version).path()).contains("is not supported"), "{version}");
    }
    assert!(rejection(root("20.2.2").path()).contains("lacks the feature"));
    let root = root("20.2.4");
    assert!(rejection(&root.path().join(CEPH)).contains("archive"));
    fs::remove_file(root.path().join(CEPH_MON)).unwrap();
    assert!(rejection(root.path()).contains("not a Ceph image"));
}

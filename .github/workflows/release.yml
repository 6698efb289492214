# Checked with actionlint. It has not run on GitHub.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
env:
  # For `mon --version`. The builds run in containers that cannot ask git.
  MONCLUSTER_COMMIT: ${{ github.sha }}
jobs:
  packages:
    runs-on: ubuntu-24.04
    # Packages from Debian 12 also run on EL9. The Rust version comes from rust-toolchain.toml.
    container: rust:bookworm
    steps:
      - uses: actions/checkout@v4
      - run: make dist
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/dist/packages
  images:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - run: echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
        env:
          TOKEN: ${{ github.token }}
      - run: printf 'IMAGE=ghcr.io/%s\nVERSION=%s\n' "${GITHUB_REPOSITORY,,}" "${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
      - name: The image of the operator and the monitor
        run: docker build --push --build-arg MONCLUSTER_COMMIT --tag "$IMAGE:$VERSION" .
      - name: The drop-in images
        run: |
          for ceph in v18.2.7 v19.2.3 v20.2.4; do
            docker build --push --build-arg MONCLUSTER_COMMIT --file Dockerfile.ceph --build-arg "CEPH_IMAGE=quay.io/ceph/ceph:$ceph" --tag "$IMAGE/ceph:$ceph-$VERSION" .
          done
      - name: The chart, with that image as its default
        run: |
          sed -i "s|repository: localhost/moncluster|repository: $IMAGE|" charts/moncluster/values.yaml
          helm package charts/moncluster
          helm push "moncluster-$VERSION.tgz" "oci://$IMAGE/charts"
  draft:
    needs: [packages, images]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: packages
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes-file CHANGELOG.md packages/*
        env:
          GH_TOKEN: ${{ github.token }}

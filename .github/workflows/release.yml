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
  test:
    uses: ./.github/workflows/make.yml
    with:
      arguments: test check test-system advisories
      name: release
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
    needs: [test, packages]
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - run: bash .github/free-disk.sh
      - run: printf 'IMAGE=ghcr.io/%s\nVERSION=%s\n' "${GITHUB_REPOSITORY,,}" "${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
      - name: The chart, with the published image as its default
        run: |
          sed -i "s|repository: localhost/moncluster|repository: $IMAGE|" charts/moncluster/values.yaml
          helm package charts/moncluster
          [ -e "moncluster-$VERSION.tgz" ] || { echo "the tag is not the chart's version"; exit 1; }
      - name: The image of the operator and the monitor
        run: |
          docker build --build-arg MONCLUSTER_COMMIT --tag "$IMAGE:$VERSION" .
          docker run --rm "$IMAGE:$VERSION" --version
      - name: The drop-in images, whose build runs their monitor
        run: |
          for ceph in v18.2.8 v19.2.7 v20.2.5; do
            docker build --build-arg MONCLUSTER_COMMIT --file Dockerfile.ceph --build-arg "CEPH_IMAGE=quay.io/ceph/ceph:$ceph" --tag "$IMAGE/ceph:$ceph-$VERSION" .
          done
      - name: Publish, now that everything is built
        env:
          TOKEN: ${{ github.token }}
        run: |
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker push "$IMAGE:$VERSION"
          docker push --all-tags "$IMAGE/ceph"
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

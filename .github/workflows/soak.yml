# Checked with actionlint. It has not run on GitHub.
name: soak
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  parts:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    env:
      # k8s-csi needs the driver's images in CSI_IMAGES, and thrash-isolation 35 GB of disk space.
      LEFT_OUT: k8s-csi thrash-isolation
    steps:
      - uses: actions/checkout@v4
      - id: list
        shell: bash
        run: |
          names=$(cargo xtask soak --list | jq --raw-input --null-input --compact-output '[inputs] - (env.LEFT_OUT | split(" "))')
          echo "names=$names" >>"$GITHUB_OUTPUT"
  # Each part has its own runner, so nothing runs beside a timed part.
  soak:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    uses: ./.github/workflows/make.yml
    with:
      arguments: soak PART=${{ matrix.part }}
      name: ${{ matrix.part }}
  # Debian has neither release. A difference fails the job, and its log is the report.
  qualify:
    strategy:
      fail-fast: false
      matrix:
        tag: [v17, v19]
    uses: ./.github/workflows/make.yml
    with:
      arguments: qualify IMAGE=quay.io/ceph/ceph:${{ matrix.tag }}
      name: qualify-${{ matrix.tag }}
  advisories:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: make advisories

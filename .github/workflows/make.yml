# Checked with actionlint. It has not run on GitHub.
# Runs make as root in Debian 12. Ubuntu has a RocksDB that the build rejects, a glibc that is too new for the packages, and
# neither Debian's kernel nor Chromium as a package.
name: make
on:
  workflow_call:
    inputs:
      arguments:
        description: The targets and variables for make, separated by spaces.
        type: string
        required: true
      name:
        description: The name of the logs that a failed run uploads.
        type: string
        required: true
permissions:
  contents: read
jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build the last release.
          fetch-depth: 0
          persist-credentials: false
      - run: bash .github/free-disk.sh
      - uses: mamba-org/setup-micromamba@v2
      - id: cache
        uses: actions/cache/restore@v4
        with:
          path: |
            target
            ${{ runner.temp }}/registry
          key: cargo-${{ hashFiles('rust-toolchain.toml', 'Cargo.toml', 'Cargo.lock') }}
      # The tests create namespaces, cgroups and loop devices. Their overlays need directories that are not on Docker's overlay.
      - name: make ${{ inputs.arguments }}
        env:
          ARGUMENTS: ${{ inputs.arguments }}
        run: |
          mkdir -p "$RUNNER_TEMP"/{registry,cache}
          sudo mkdir --mode 1777 "$RUNNER_TEMP"/{tmp,var-tmp}
          read -ra arguments <<<"$ARGUMENTS"
          docker run --rm --init --privileged --cgroupns host --sysctl net.ipv6.conf.all.disable_ipv6=0 \
            --volume /dev:/dev --volume /lib/modules:/lib/modules:ro \
            --volume "$RUNNER_TEMP/tmp:/tmp" --volume "$RUNNER_TEMP/var-tmp:/var/tmp" \
            --volume "$RUNNER_TEMP/cache:/cache" --env XDG_CACHE_HOME=/cache \
            --volume "$RUNNER_TEMP/registry:/usr/local/cargo/registry" \
            --volume "$(command -v micromamba):/usr/local/bin/micromamba:ro" \
            --volume "$PWD:/src" --workdir /src --env CI --env CARGO_INCREMENTAL=0 rust:bookworm \
            sh -ec 'git config --global safe.directory /src; exec make --keep-going "$@"' sh "${arguments[@]}" 2>&1 | tee "$RUNNER_TEMP/make.log"
          git diff --exit-code --stat
        # Unlike the default, this sets pipefail.
        shell: bash
      - name: Collect the logs
        if: failure()
        run: |
          { sudo find "$RUNNER_TEMP"/{make.log,tmp,var-tmp} target/debug/{nemesis,thrash,differ} -type f \
            \( -name '*.log' -o -path '*/log/*' -o -path '*/differ/*' -o -name history.txt \) -print0 || true; } |
            sudo tar --create --gzip --file logs.tar.gz --null --files-from -
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ inputs.name }}
          path: logs.tar.gz
          retention-days: 14
      # Only CI on main saves its build, because a soak part builds less of the workspace.
      - id: save
        if: github.event_name == 'push' && github.ref == 'refs/heads/main' && steps.cache.outputs.cache-hit != 'true'
        run: sudo chown -R "$(id -u)" target "$RUNNER_TEMP/registry"
      - if: steps.save.outcome == 'success'
        uses: actions/cache/save@v4
        with:
          path: |
            target
            ${{ runner.temp }}/registry
          key: ${{ steps.cache.outputs.cache-primary-key }}

#!/usr/bin/env bash
# GitHub's runners guarantee only 14 GB of free disk space. This removes their largest toolchains, which no job uses.
set -euo pipefail
[ "${RUNNER_ENVIRONMENT:-}" = github-hosted ] || { echo "this script is only for GitHub's runners" >&2; exit 1; }
sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /usr/share/swift /opt/hostedtoolcache/CodeQL
df -h .

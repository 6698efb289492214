# Checked with actionlint. It has not run on GitHub.
name: ci
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/make.yml
    with:
      arguments: test check test-system
      name: ci

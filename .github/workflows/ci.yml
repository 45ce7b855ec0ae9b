name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # A change runs the merge tier as one job. The nightly tier has a job for each step.
  select:
    runs-on: ubuntu-latest
    outputs:
      checks: ${{ steps.nightly.outputs.checks || '["merge"]' }}
    steps:
      - uses: actions/checkout@v4
      - id: nightly
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: |
          checks=$(.ci/run --list | sed -n 's/^nightly //p' | jq -Rnc '[inputs]')
          echo "checks=$checks" >> "$GITHUB_OUTPUT"

  linux:
    needs: select
    strategy:
      fail-fast: false
      matrix:
        check: ${{ fromJSON(needs.select.outputs.checks) }}
    runs-on: ubuntu-latest
    # The oldest Rust that we support (`rust-version` in Cargo.toml), on Debian, as root.
    container: rust:1.100-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          # tests/lint/run compares its list of exempt files with the earlier versions.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v2
      - run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
      - run: .ci/run ${{ matrix.check }}

  newest-rust:
    runs-on: macos-latest
    steps:
      - uses: actions/checkout@v4
      - run: rustup update stable
      - run: cargo +stable test --locked

  action:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: ./
        with:
          mode: gate
          scenarios: lose-the-leader-broker

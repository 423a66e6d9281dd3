# Runs .ci/run on every push and pull request. Every night it uses other random seeds, and adds
# the steps that take too long for every change. It also works in a fork. To check your own system
# with the same tools, see docs/checking.md.
name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      # Network namespaces, a small disk and injected disk errors need root.
      - run: sudo env "PATH=$PATH" "HOME=$HOME" "TMPDIR=$RUNNER_TEMP" bash .ci/run ${{ github.event_name == 'schedule' && 'night' || '' }}
      # The lab is a static site: unpack it on any web server.
      - run: go run ./cmd/balsa-lab --out lab
      - uses: actions/upload-artifact@v6
        with:
          name: lab
          path: lab
      - if: github.event_name == 'schedule'
        uses: actions/upload-artifact@v6
        with:
          name: release
          path: dist
      # A failed linearizability test saves the history, its timeline and the logs of the nodes.
      - if: failure()
        run: sudo chown -R "$USER" "$RUNNER_TEMP"
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: failed
          path: ${{ runner.temp }}/balsa-failed-*
          if-no-files-found: ignore

# Runs .ci/run on every push and pull request, with fixed seeds. Every night it uses fresh seeds,
# and adds the steps that take too long for every change. It also works in a fork. To check your
# own system with the same tools, see docs/check/checking.md.
name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      steps:
        description: Arguments of .ci/run, such as "night" or "lint test"; empty for the steps of a change
        default: ""

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the step compat needs the sources of the releases
      - uses: actions/setup-go@v7
        with:
          go-version-file: .ci/.go-version
          check-latest: true
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # The scripts in .ci use micromamba to install the linters and Kubernetes.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Network namespaces, a small disk and injected disk errors need root.
      - run: |
          read -ra steps <<<"$STEPS"
          sudo env "PATH=$PATH" "HOME=$HOME" "TMPDIR=$RUNNER_TEMP" bash .ci/run "${steps[@]}"
        env:
          STEPS: ${{ github.event_name == 'schedule' && 'night' || inputs.steps }}
      # The next steps, and the action that saves the caches of Go, do not run as root.
      - if: always()
        run: sudo chown -R "$USER" "$RUNNER_TEMP" "$(go env GOCACHE)" "$(go env GOMODCACHE)"
      # The lab is a static site: unpack it on any web server.
      - run: go run ./cmd/balsa-lab --out lab
      - uses: actions/upload-artifact@v7
        with:
          name: lab
          path: lab
      - if: github.event_name == 'schedule'
        uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist
      # A failed linearizability test saves the history, its timeline and the logs of the nodes.
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed
          path: ${{ runner.temp }}/balsa-failed-*
          if-no-files-found: ignore

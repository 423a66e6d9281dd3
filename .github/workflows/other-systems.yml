# Runs the README's commands on macOS and Windows. balsa has never run there, so this workflow may
# fail, and starts only by hand: choose it under "Actions", and press "Run workflow".
name: macOS and Windows

on: workflow_dispatch

permissions:
  contents: read

jobs:
  readme:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version-file: .ci/.go-version
          check-latest: true
      - name: Run the demo, write and read
        shell: bash
        run: |
          go build ./cmd/balsa
          ./balsa demo &
          trap 'kill $!' EXIT
          ./balsa status --wait 2m
          curl --fail-with-body http://localhost:3001/api/write -X POST -H 'Content-Type: application/json' -d '{"key":"hello","value":"world"}'
          curl --fail-with-body http://localhost:3002/api/read/hello | grep '"value":"world"'
      - if: runner.os == 'macOS' && !cancelled()
        run: go test ./...

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      part:
        description: The nightly part to run instead of the checks for every change
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: golang:1.26-bookworm # .ci/run installs Debian's packages
      # Tests create namespaces, trace their own nodes, and keep their files in memory.
      options: --init --privileged --tmpfs /dev/shm:exec,size=6g
    steps:
      - uses: actions/checkout@v5.0.0
        with:
          fetch-depth: 0 # the checks build the last release
          persist-credentials: false
      - run: git config --system --add safe.directory '*' # the runner owns the checkout, and the container's user is root
      - uses: actions/setup-go@v6.0.0 # for its build cache
        with:
          go-version-file: tools/go.mod
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-node@v5.0.0
        with:
          node-version: 20
      - uses: mamba-org/setup-micromamba@v2.0.5
        with:
          micromamba-version: 2.0.5-0
          init-shell: none
      - run: .ci/run ${PART:+nightly "$PART"}
        env:
          PART: ${{ inputs.part }}
      - uses: actions/upload-artifact@v4.6.2
        if: failure()
        with:
          name: logs-${{ inputs.part || 'ci' }}
          path: |
            bin/test/
            bin/compat/
            /dev/shm/admit-*/**/*.log
            /tmp/admit-*/**/*.log

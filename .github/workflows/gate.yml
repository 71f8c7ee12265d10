name: gate
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    # The tests need root on Debian, and their machines a file system that is not an overlay.
    container:
      image: node:26-bookworm
      options: --privileged --init --cgroupns=host
      volumes: [/tmp, /var/cache/skep-lab]
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: mamba-org/setup-micromamba@v2
      - run: chown -R root .
      - run: bash .ci/run
  client:
    runs-on: macos-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm ci
      - run: npm run test:client

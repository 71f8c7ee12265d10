name: nightly
on:
  schedule:
    - cron: 17 2 * * *
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        suite: [release, soak]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: node:20-bookworm
      options: --privileged --init --cgroupns=host
      volumes: [/tmp, /var/cache/skep-lab]
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: mamba-org/setup-micromamba@v2
      - run: chown -R root .
      - run: npm ci
      - run: npm run test:${{ matrix.suite }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-${{ matrix.suite }}
          path: ~/.local/state/skep-release
          include-hidden-files: true
  node:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        node: [22, 24]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
      - run: npm ci
      - run: npm test

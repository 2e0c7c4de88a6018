name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests create namespaces, loop devices and cgroups, and leave orphans for PID 1 to reap.
      options: --privileged --init --cgroupns=host --shm-size=2g
      # The test hosts use overlayfs, which cannot write to the overlayfs of the container.
      volumes: ["/dev:/dev", /tmp, /var/tmp, /var/cache]
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git libatomic1 unzip
      - uses: actions/checkout@v5
        with:
          # The version of the package counts the commits, and some tests build a released version.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v5
        with:
          node-version-file: Kcore.Web/package.json
      - uses: opentofu/setup-opentofu@v1
        with:
          tofu_wrapper: false
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs
          path: out/test/*.log

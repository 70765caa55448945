# The checks and every tier of the tests, on Debian and Ubuntu. docs/internals/releasing.md says what has never run.
name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      systems:
        type: string
        required: true

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.tier }} on ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        system: ${{ fromJSON(inputs.systems || '["debian", "ubuntu"]') }}
        tier: [check, quick, landing, share1, share2, share3, share4, share5, share6, share7, share8]
    runs-on: ubuntu-24.04
    # GitHub has no runner with Debian. The tests create namespaces and mount overlays, which cannot be written to another overlay.
    container:
      image: ${{ matrix.system == 'debian' && 'debian:12' || '' }}
      options: --privileged --init --volume /tmp --volume /var/cache/heddle-test
    timeout-minutes: 90
    steps:
      - name: Install the prerequisites of the README
        if: matrix.system == 'debian'
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends bzip2 ca-certificates curl git libatomic1 sudo
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the keys of the Debian systems that tests boot
        if: matrix.system == 'ubuntu'
        run: sudo apt-get update && sudo apt-get install --yes debian-archive-keyring
      # The tests need Ubuntu's podman, because a static one has no CNI: https://github.com/mgoltzsche/podman-static/issues/112
      # AppArmor keeps unbound from reading a test's configuration: https://github.com/NLnetLabs/unbound/issues/548
      - name: Prepare the runner's podman and unbound
        if: matrix.system == 'ubuntu'
        run: |
          sudo rm -f /usr/local/bin/podman
          dpkg --search /usr/bin/podman || sudo rm -f /usr/bin/podman
          sudo mkdir -p /etc/apparmor.d/disable
          sudo ln -sf /etc/apparmor.d/usr.sbin.unbound /etc/apparmor.d/disable/
      - uses: actions/checkout@v5
        with:
          # Tests build the earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci
      - if: matrix.tier == 'check'
        run: sudo env "PATH=$PATH" npm run check
      - if: matrix.tier != 'check'
        run: sudo env "PATH=$PATH" HEDDLE_TEST_PROGRAMS_REQUIRED=1 npm test -- --tier ${{ matrix.tier }} --continue

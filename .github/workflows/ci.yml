name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: make ${{ matrix.targets }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        targets: [lint check-generated check-compatibility site, test test-unit-slow test-dashboard test-grpc-examples check-size, test-kernel, test-e2e]
    # The tests need Debian's packages and create namespaces. containerd cannot keep its data on
    # the container's overlay file system, so the directories that hold it are volumes.
    container:
      image: debian:12
      options: --privileged --cgroupns=host --volume /tmp --volume /var/tmp --volume /var/lib/muster-dev
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The compatibility checks build earlier releases.
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache-dependency-path: '**/*.sum'
      - run: make setup ${{ matrix.targets }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ strategy.job-index }}
          path: build/test

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache-dependency-path: '**/*.sum'
      - run: make package ARCH=amd64
      - name: Add the check and its image
        run: |
          dpkg-deb --extract build/packages/*.deb build/root
          CGO_ENABLED=0 go build -o build/whoami ./deploy/examples/whoami
          muster=$(echo build/root/usr/libexec/muster/*/muster)
          "$muster" image pack --image jwilder/whoami:latest --file build/whoami:/whoami --entrypoint /whoami -o build/packages/whoami.tar
          cp .github/check-installation build/packages
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: build/packages
          retention-days: 1

  # The runner is a virtual machine with Ubuntu's kernel, AppArmor and Docker.
  ubuntu:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - run: sudo sh check-installation "$PWD"

  # Fedora's systemd, dnf and containerd run on the runner's kernel, so this job does not cover SELinux.
  fedora:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - name: Boot Fedora
        run: |
          printf '%s\n' 'FROM fedora:latest' 'RUN dnf -y install systemd dbus-broker kmod gawk util-linux-core' | docker build --tag host -
          docker run --detach --name host --hostname fedora --privileged --cgroupns private --env container=docker --tmpfs /run:exec \
            --volume /var/lib/containerd --volume /var/lib/muster --volume /lib/modules:/usr/lib/modules:ro --volume "$PWD:/release:ro" \
            host sh -c 'mount --make-rshared / && exec /usr/lib/systemd/systemd'
          until docker exec host systemctl is-active basic.target; do sleep 1; done
      - run: docker exec host sh /release/check-installation /release

  release:
    if: github.ref_type == 'tag'
    needs: test # Ubuntu and Fedora are not among the tested hosts, so their jobs do not block a release.
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      - run: make release VERSION="$GITHUB_REF_NAME" URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md.' build/release/*
        env:
          GH_TOKEN: ${{ github.token }}

# The .deb and the .rpm; scripts/build/package sets the variables and fills $STAGE.
name: muster
arch: ${ARCH}
version: ${PACKAGE_VERSION}
version_schema: none
section: admin
maintainer: The Muster maintainers <musterhq@users.noreply.github.com>
homepage: https://github.com/musterhq/muster
license: Apache-2.0
description: |
  container cluster manager that implements the Kubernetes API
  Muster runs containers on one machine or many, with kubectl, Helm and your existing
  manifests. To create a single-machine cluster, run: systemctl enable --now muster
contents:
  # A symlink selects the current version, and preinstall keeps the previous one for a rollback.
  # SELinux lets systemd run a service from libexec, but not from lib.
  - {src: "${STAGE}/muster", dst: "/usr/libexec/muster/${BINARY_VERSION}/muster", expand: true, file_info: {mode: 0755}}
  - {src: "/usr/libexec/muster/${BINARY_VERSION}/muster", dst: /usr/bin/muster, type: symlink, expand: true}
  # The package must not own /usr/bin/kubectl, which other packages have. See postinstall.
  - {src: "${STAGE}/kubectl", dst: /usr/bin/muster-kubectl, expand: true, file_info: {mode: 0755}}
  - {dst: /etc/muster, type: dir}
  # This file can contain a join token.
  - {src: deploy/package/muster.yaml, dst: /etc/muster/muster.yaml, type: "config|noreplace", file_info: {mode: 0600}}
  - {src: deploy/package/needrestart.conf, dst: /etc/needrestart/conf.d/muster.conf, type: config, packager: deb, file_info: {mode: 0644}}
  - {src: deploy/package/muster.service, dst: /usr/lib/systemd/system/muster.service, file_info: {mode: 0644}}
  - {src: deploy/package/muster-server.service, dst: /usr/lib/systemd/system/muster-server.service, file_info: {mode: 0644}}
  - {src: deploy/package/muster-agent.service, dst: /usr/lib/systemd/system/muster-agent.service, file_info: {mode: 0644}}
  - {src: cmd/muster/internal/host/upgrade/upgrader/muster-upgrade.service, dst: /usr/lib/systemd/system/muster-upgrade.service, file_info: {mode: 0644}}
  - {src: deploy/package/muster.network, dst: /usr/lib/systemd/network/10-muster.network, file_info: {mode: 0644}}
  - {src: deploy/package/networkmanager.conf, dst: /usr/lib/NetworkManager/conf.d/muster.conf, file_info: {mode: 0644}}
  - {src: "${STAGE}/man/*.gz", dst: /usr/share/man/man1/, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion/muster.bash", dst: /usr/share/bash-completion/completions/muster, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion/muster.fish", dst: /usr/share/fish/vendor_completions.d/muster.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion/_muster", dst: /usr/share/zsh/vendor-completions/_muster, expand: true, packager: deb, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion/_muster", dst: /usr/share/zsh/site-functions/_muster, expand: true, packager: rpm, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/muster/copyright, packager: deb, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/licenses/muster/LICENSE, type: license, packager: rpm, file_info: {mode: 0644}}
  - {src: "${STAGE}/THIRD_PARTY_LICENSES", dst: /usr/share/doc/muster/THIRD_PARTY_LICENSES, expand: true, file_info: {mode: 0644}}
scripts:
  preinstall: deploy/package/preinstall
  preremove: deploy/package/preremove
  postremove: deploy/package/postremove
overrides:
  deb:
    depends: [containerd | containerd.io, ca-certificates]
    scripts: {postinstall: deploy/package/postinstall}
  rpm:
    # containerd.io provides containerd.
    depends: [containerd, ca-certificates]
rpm:
  buildhost: localhost # for reproducible builds
  # rpm removes the files of the previous version only after its postinstall.
  scripts: {posttrans: deploy/package/postinstall}

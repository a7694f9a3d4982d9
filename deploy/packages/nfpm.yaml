# The packages for Debian and Red Hat, made by nfpm from what main.go sets.
name: postern
arch: ${GOARCH}
version: ${VERSION}
section: net
maintainer: The Postern authors <https://github.com/posternhq/postern/issues>
vendor: Postern
homepage: https://github.com/posternhq/postern
license: Apache-2.0
description: |
  Private API gateway that you run yourself
  Compatible with the private REST APIs of Amazon API Gateway, and a laboratory
  of eventual consistency. "postern dev" starts a cluster for tests; the units
  postern-server, postern-edge and postern-dns run one for a network.
contents:
  - {src: "${BINARY}", dst: /usr/bin/postern, expand: true}
  - {src: deploy/systemd/*.service, dst: /usr/lib/systemd/system/}
  - {src: deploy/systemd/*.yaml, dst: /etc/postern/, type: config|noreplace}
  - {src: LICENSE, dst: /usr/share/doc/postern/copyright}
  - {src: "${NOTICES}", dst: /usr/share/doc/postern/THIRD_PARTY_NOTICES, expand: true, file_info: {mode: 0644}}
  # rpm removes only folders that a package names.
  - {dst: /etc/postern, type: dir}
  - {dst: /usr/share/doc/postern, type: dir}
scripts:
  postinstall: deploy/packages/reload.sh
  preremove: deploy/packages/stop.sh
  postremove: deploy/packages/reload.sh
rpm:
  buildhost: localhost # and not that of the machine, so that all machines make the same bytes

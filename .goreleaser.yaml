# Release archives for Linux and macOS. `make release-test` builds one and runs it.
version: 2
project_name: admit

builds:
  - &program
    id: admitd
    binary: admitd
    main: ./cmd/admitd
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: [-s -w] # the Go toolchain stamps the version from the git tag
    mod_timestamp: "{{ .CommitTimestamp }}"
  - <<: *program
    id: admitctl
    binary: admitctl
    main: ./cmd/admitctl

archives:
  - formats: [tar.gz]
    name_template: "admit_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    files:
      - README.md
      - deploy/grafana
      - deploy/helm
      - deploy/systemd
      - docs/alerts/admit.rules.yaml
      - docs/operate/runbook.md

checksum:
  name_template: checksums.txt

release:
  draft: true

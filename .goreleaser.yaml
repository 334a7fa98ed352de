# Release archives for Linux and macOS. `make dist` runs this, and sets VERSION.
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
    ldflags: ["-s -w -X github.com/admitd/admit/internal/buildinfo.release=v{{ .Version }}"]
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
      - CHANGELOG.md
      - SECURITY.md
      - deploy/grafana
      - deploy/helm
      - deploy/systemd
      - docs/alerts/admit.rules.yaml
      - docs/operate/runbook.md

snapshot:
  version_template: '{{ envOrDefault "VERSION" .ShortCommit }}'

checksum:
  name_template: checksums.txt

release:
  draft: true

# The archives of causewayctl and their krew manifest. deploy/release/build runs goreleaser with --snapshot, also for
# a release: it has checked the tag, and publishing is a separate step.
version: 2
project_name: causeway
dist: .cache/goreleaser
snapshot:
  version_template: '{{ trimprefix .Env.VERSION "v" }}'

builds:
  - main: ./cmd/causewayctl
    binary: causewayctl
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=false]
    ldflags: ["-s -w -X main.version={{ .Env.VERSION }}"]

archives:
  - name_template: "causewayctl_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    builds_info: &info {owner: root, group: root, mtime: "{{ .CommitDate }}"}
    files:
      - {src: README.md, info: *info}

krews:
  - name: causeway
    homepage: https://github.com/causeway-net/causeway
    url_template: "https://github.com/causeway-net/causeway/releases/download/{{ .Env.VERSION }}/{{ .ArtifactName }}"
    short_description: Inspect and troubleshoot a Causeway network
    description: |
      Shows the BGP sessions, routes, addresses and policies of a cluster that
      runs Causeway, and explains why a connection works or fails.
    skip_upload: true

checksum: {disable: true} # SHA256SUMS covers all files of the release
changelog: {disable: true}
release: {disable: true}

// Package release tests the scripts of `make release` that need no compiler. `make test-release` tests the result.
package release

import (
	"bytes"
	"debug/elf"
	"debug/macho"
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// shell runs a script in dir. $S is the directory of the release scripts.
func shell(t *testing.T, dir, script string) (string, error) {
	t.Helper()
	scripts, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("bash", "-ec", script)
	c.Dir, c.Env = dir, append(os.Environ(), "S="+scripts, "TAG=", "GIT_CONFIG_GLOBAL=/dev/null")
	out, err := c.CombinedOutput()
	return string(out), err
}

func write(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

const changelog = `# Changelog

## Unreleased

Next.

## v1.2.3 - 2026-01-01

### BGP

See [filters](docs/bgp.md#filters), [below](#v122) and [the RFC](https://www.rfc-editor.org/rfc/rfc4271).

## v1.2.2

Old.
`

// repository commits a chart of the version v1.2.3, and the files of the working directory.
const repository = `git init -qb main; git config user.name test; git config user.email test@localhost
C=deploy/helm/causeway/Chart.yaml
chart() { echo "appVersion: $1" > $C; git add .; git commit -qm version; }
unreleased() { sed -i '1i ## Unreleased\nNext.' CHANGELOG.md; git commit -qam next; }
mkdir -p deploy/helm/causeway; chart v1.2.3
`

// TestOneVersion checks the files that repeat the chart's appVersion. TestManifests checks the manifests.
func TestOneVersion(t *testing.T) {
	out, err := shell(t, "../..", `set -x; version=$($S/version chart)
grep -x "version: ${version#v}" deploy/helm/causeway/Chart.yaml
grep -x "ARG VERSION=$version" deploy/image/Dockerfile
$S/notes "$version-rc.1" > /dev/null`)
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestVersion(t *testing.T) {
	for _, c := range []struct {
		script, want string // want is a regular expression for the output
		refused      bool
	}{
		{"git tag v1.2.3; $S/version release", `^v1\.2\.3\n$`, false},
		{"chart v1.3.0; unreleased; git tag v1.3.0-rc.1; $S/version release", `^v1\.3\.0-rc\.1\n$`, false},
		{"$S/version chart", `^v1\.2\.3\n$`, false},
		{"unreleased; echo >> CHANGELOG.md; $S/version build", `^v1\.2\.3-1-g[0-9a-f]+\n$`, false},
		{"git tag v1.2.3; echo >> $C; $S/version build", `^v1\.2\.3-dirty\n$`, false},
		{"rm -rf .git; $S/version build", `^v1\.2\.3\n$`, false},
		{"git tag v1.2.3; git tag v1.2.3-rc.1; TAG=v1.2.3 $S/version release", `^v1\.2\.3\n$`, false},
		{"$S/version snapshot", `^v0\.0\.0-snapshot\.\d{14}\.g[0-9a-f]+\n$`, false},
		{"touch new; $S/version snapshot", `\.dirty\n$`, false},
		{"$S/version release", `^v1\.2\.3\n$`, false},
		{"unreleased; $S/version release", `begins with "## Unreleased"`, true},
		{"git tag v1.2.3; git commit -qm next --allow-empty; $S/version release", `is the tag of another commit`, true},
		{"git tag v1.2.3; echo >> CHANGELOG.md; $S/version release", `(?s)has changes.*CHANGELOG.md`, true},
		{"git tag v1.2.3; touch new.go; $S/version release", `(?s)has changes.*new.go`, true},
		{"git tag v1.2.3; git tag v1.2.3-rc.1; $S/version release", `select one with TAG=`, true},
		{"git tag v1.2.3; TAG=v1.2.2 $S/version release", `not a version tag of HEAD`, true},
		{"git tag v1.2; $S/version release", `is not like v1.2.3`, true},
		{"git tag v1.2.3+build; $S/version release", `is not like v1.2.3`, true},
		{"git tag v1.2.3-rc.01; $S/version release", `is not like v1.2.3`, true},
		{"git tag v1.2.4; $S/version release", `Chart.yaml has v1.2.3`, true},
		{"chart v1.2.4; $S/version release", `begins with "## v1.2.3"`, true},
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "CHANGELOG.md"), []byte(changelog[strings.Index(changelog, "## v1.2.3"):]))
		out, err := shell(t, dir, repository+c.script)
		if (err != nil) != c.refused || !regexp.MustCompile(c.want).MatchString(out) {
			t.Errorf("%s: error %v, output %q; want refused=%t and %s", c.script, err, out, c.refused, c.want)
		}
	}
}

func TestNotes(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "CHANGELOG.md"), []byte(changelog))
	const blob = "https://github.com/causeway-net/causeway/blob/v1.2.3/"
	for version, end := range map[string]string{
		"v1.2.3": "\n\n### BGP\n\nSee [filters](" + blob + "docs/bgp.md#filters), [below](" + blob +
			"CHANGELOG.md#v122) and [the RFC](https://www.rfc-editor.org/rfc/rfc4271).\n",
		"v1.2.2":            "causeway-agent\n\nOld.\n",
		"v1.2.2-rc.1":       "causeway-agent\n\nOld.\n",
		"v1.3.0-rc.1":       "causeway-agent\n\nNext.\n",
		"v0.0.0-snapshot.1": "causeway-agent\n\nNext.\n",
	} {
		out, err := shell(t, dir, "$S/notes "+version)
		if err != nil || !strings.HasSuffix(out, end) || !strings.Contains(out, "/download/"+version+"/crds.yaml") {
			t.Errorf("%s: error %v, notes:\n%s", version, err, out)
		}
	}
}

// TestManifests checks that each manifest has the release's image, and that the overlays need no other files.
func TestManifests(t *testing.T) {
	dir := t.TempDir()
	out, err := shell(t, dir, `$S/manifests v1.2.3 .; tar -xf causeway-deploy_1.2.3.tar.gz
ls causeway.yaml bfd.yaml cleanup.yaml operator.yaml deploy/kustomize/overlays/tor-peering > /dev/null
grep -rhoE --include='*.yaml' --exclude-dir=helm --exclude-dir=examples 'image: .*' . | sort -u`)
	if want := "image: ghcr.io/causeway-net/causeway:v1.2.3\n"; err != nil || out != want {
		t.Fatalf("error %v, images:\n%swant %s", err, out, want)
	}
	out, err = shell(t, dir, `test "$(grep -c '^kind: CustomResourceDefinition' crds.yaml)" = "$(ls $S/../crds/*.yaml | wc -l)"
for file in $(find deploy -iname 'kustomization*'); do
  (cd "$(dirname "$file")"; ls -d $(sed -n '/^resources:/,/^[a-z]/s/^  - //p' "$(basename "$file")"))
done`)
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestLock checks that both images have the same programs in the same versions, each from its own architecture.
func TestLock(t *testing.T) {
	line := regexp.MustCompile(`^([^_ ]+_[^_ ]+?)(?:\+b\d+)?_(\w+)\.deb SHA(?:256|512):[0-9a-f]{64,128} http://\S+$`) // +b1 is a rebuild
	packages := map[string][]string{}
	for _, arch := range []string{"amd64", "arm64"} {
		out, err := shell(t, ".", "../image/rootfs --locked "+arch+" --packages")
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		for text := range strings.Lines(out) {
			m := line.FindStringSubmatch(strings.TrimSpace(text))
			if m == nil || m[2] != arch && m[2] != "all" {
				t.Fatalf("%s: bad line %q", arch, text)
			}
			packages[arch] = append(packages[arch], m[1])
		}
	}
	if !slices.Equal(packages["amd64"], packages["arm64"]) {
		t.Errorf("run `make image-lock` again; the packages differ:\namd64: %s\narm64: %s", packages["amd64"], packages["arm64"])
	}
}

func TestCheckArch(t *testing.T) {
	encode := func(header any) []byte {
		var b bytes.Buffer
		if err := binary.Write(&b, binary.LittleEndian, header); err != nil {
			t.Fatal(err)
		}
		return append(b.Bytes(), make([]byte, 256)...)
	}
	linux := func(machine elf.Machine, kind elf.Type) []byte {
		return encode(elf.Header64{Ident: [16]byte{0x7f, 'E', 'L', 'F', 2, 1, 1}, Type: uint16(kind), Machine: uint16(machine), Version: 1})
	}
	darwin := func(cpu macho.Cpu) []byte {
		return encode(macho.FileHeader{Magic: macho.Magic64, Cpu: cpu, Type: macho.TypeExec})
	}
	files := map[string][]byte{
		"amd64": linux(elf.EM_X86_64, elf.ET_EXEC), "amd64.so": linux(elf.EM_X86_64, elf.ET_DYN),
		"arm64": linux(elf.EM_AARCH64, elf.ET_EXEC), "arm64.so": linux(elf.EM_AARCH64, elf.ET_DYN),
		"mac-amd64": darwin(macho.CpuAmd64), "mac-arm64": darwin(macho.CpuArm64), "text": []byte("text\n"),
	}
	for _, c := range []struct{ platform, files, failure string }{
		{"linux/amd64", "amd64 amd64.so text", ""},
		{"linux/arm64", "arm64 arm64.so text", ""},
		{"darwin/amd64", "mac-amd64", ""},
		{"darwin/arm64", "mac-arm64", ""},
		{"linux/arm64", "arm64 amd64.so", "/amd64.so is not for linux/arm64"},
		{"linux/amd64", "amd64 arm64", "/arm64 is not for linux/amd64"},
		{"darwin/arm64", "arm64", "/arm64 is not for darwin/arm64"},
		{"darwin/arm64", "mac-amd64", "/mac-amd64 is not for darwin/arm64"},
		{"linux/arm64", "text", "no binary for linux/arm64"},
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(c.files) {
			write(t, filepath.Join(dir, name), files[name])
		}
		out, err := shell(t, dir, "chmod u+s *; $S/check-arch "+c.platform+" .")
		if (err != nil) != (c.failure != "") || !strings.Contains(out, c.failure) {
			t.Errorf("%s with %s: error %v, output %q; want %q", c.platform, c.files, err, out, c.failure)
		}
	}
}

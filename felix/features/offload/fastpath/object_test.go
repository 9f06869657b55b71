package fastpath

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestObject_Slow builds the committed files again, with the command of go:generate.
func TestObject_Slow(t *testing.T) {
	if _, err := exec.LookPath("clang-14"); err != nil {
		t.Skip("clang-14 is missing; make test-slow installs it")
	}
	source, err := os.ReadFile("programs.go")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	line := regexp.MustCompile(`(?m)^//go:generate (.*)`).FindSubmatch(source)[1]
	words := strings.Fields(strings.Replace(string(line), " -cc ", " -output-dir "+dir+" -cc ", 1))
	if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range []string{"bpf_bpfel.o", "bpf_bpfel.go"} {
		committed, _ := os.ReadFile(name)
		built, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || !bytes.Equal(committed, built) {
			t.Errorf("%s is outdated (%v); run go generate in this directory", name, err)
		}
	}
}

// TestNoLicence checks the condition under which the kernel refuses helpers that need the GPL.
func TestNoLicence(t *testing.T) {
	spec, err := loadBpf()
	if err != nil || len(spec.Programs) == 0 {
		t.Fatal(spec, err)
	}
	for name, p := range spec.Programs {
		if p.License != "" {
			t.Errorf("%s claims the licence %q", name, p.License)
		}
	}
}

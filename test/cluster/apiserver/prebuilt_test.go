package apiserver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPrebuilt(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(PrebuiltVar, dir)
	for _, name := range Kubernetes {
		if err := CheckPrebuilt(); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("CheckPrebuilt without %s: %v", name, err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := CheckPrebuilt(); err != nil {
		t.Error(err)
	}
	for name, want := range map[string]string{"kubelet": dir, "etcd": Bin()} {
		if got := Program(name); got != filepath.Join(want, name) {
			t.Errorf("Program(%s) = %s, want it in %s", name, got, want)
		}
	}
	t.Setenv(PrebuiltVar, "bin")
	if err := CheckPrebuilt(); err == nil {
		t.Error("CheckPrebuilt accepts a relative path")
	}
}

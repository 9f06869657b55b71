package calico

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOpen(t *testing.T) {
	checkout := func(files []string) string {
		dir := t.TempDir()
		for _, file := range files {
			if err := os.MkdirAll(filepath.Join(dir, file), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		return dir
	}
	for dir, want := range map[string]string{
		"":                          "is not set",
		"calico":                    "is not absolute",
		checkout(requiredFiles[:4]): "lacks bin/calico, bin/install, bin/kube-controllers, bin/check-status;",
	} {
		t.Setenv(PrebuiltVar, dir)
		if _, err := Open(); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), PrebuiltVar) {
			t.Errorf("directory %q: got %v, want an error with %q and the variable's name", dir, err, want)
		}
	}
	t.Setenv(PrebuiltVar, checkout(requiredFiles))
	if _, err := Open(); err != nil {
		t.Error(err)
	}

	t.Setenv(OperatorVar, "")
	if _, err := OpenOperator(); err == nil || !strings.Contains(err.Error(), OperatorVar) {
		t.Errorf("without the operator: got %v, want an error with the variable's name", err)
	}
	t.Setenv(OperatorVar, checkout([]string{operatorProgram}))
	if _, err := OpenOperator(); err == nil || !strings.Contains(err.Error(), "bin/calico-typha") {
		t.Errorf("without Typha: got %v, want an error that names it", err)
	}
}

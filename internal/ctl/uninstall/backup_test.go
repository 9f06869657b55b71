package uninstall

import (
	"io"
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
)

func TestBackupMarksOnlyCopies(t *testing.T) {
	var copied, ordinary unstructured.Unstructured
	copied.SetName("copied")
	copied.SetAnnotations(map[string]string{takeover.CopyRecordAnnotation: "{}"})
	ordinary.SetName("ordinary")
	p := &Plan{cfg: Config{BackupDir: t.TempDir(), Out: io.Discard}}
	p.crds = []crd{{resource: v3.SchemeGroupVersion.WithResource("tiers"), items: []unstructured.Unstructured{copied, ordinary}}}
	if err := p.backup(t.Context()); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(p.progress.Backup)
	if err != nil {
		t.Fatal(err)
	}
	first, second, _ := strings.Cut(string(text), "name: copied")
	if !strings.Contains(first, takeover.CopyBackupAnnotation) || strings.Contains(second, takeover.CopyBackupAnnotation) {
		t.Errorf("only the copy must have %s:\n%s", takeover.CopyBackupAnnotation, text)
	}
}

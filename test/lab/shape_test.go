package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestShapes_Slow compares the Shape of each shipped topology with a golden file. test/containerlab compares containerlab's
// deployments with the same files. UPDATE=1 rewrites them.
func TestShapes_Slow(t *testing.T) {
	for name := range topologies(t) {
		t.Run(name, func(t *testing.T) {
			l, file := upShipped(t, name), filepath.Join("../containerlab/shapes", name+".txt")
			// A new IPv6 address is tentative until a kernel worker has run, also without duplicate address detection.
			sandbox.Wait{}.Succeeds(t, func() error {
				got, err := l.Shape()
				if err == nil && os.Getenv("UPDATE") != "" && !strings.Contains(got, "tentative") {
					err = os.WriteFile(file, []byte(got), 0o644)
				}
				if err != nil {
					return err
				}
				if want, err := os.ReadFile(file); err != nil || got != string(want) {
					return errors.Join(err, fmt.Errorf("%s:\n%s\nthe lab:\n%s", file, want, got))
				}
				return nil
			})
		})
	}
}

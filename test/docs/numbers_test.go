package docs_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/numbers"
)

// TestGeneratedNumbers generates the tables of the registry: the ports in reference/ports.md, and all other numbers in
// reference/numbers.md.
func TestGeneratedNumbers(t *testing.T) {
	ports := tableHead("port", "use", "setting")
	others := tableHead("kind", "number", "use", "setting")
	for _, e := range numbers.Registry {
		if e.Kind == numbers.TCP || e.Kind == numbers.UDP {
			port := strings.TrimSuffix(string(e.Kind), "port") + formatNumber(e)
			ports += tableRow(port, e.Use, inlineCode(e.Setting))
		} else {
			others += tableRow(string(e.Kind), formatNumber(e), e.Use, inlineCode(e.Setting))
		}
	}
	syncPage(t, "reference/ports.md", updateCommand, ports)
	syncPage(t, "reference/numbers.md", updateCommand, others)
}

func formatNumber(e numbers.Entry) string {
	switch {
	case e.Kind == numbers.Mark:
		return fmt.Sprintf("%#x", e.First)
	case e.Last != 0:
		return fmt.Sprintf("%d to %d", e.First, e.Last)
	}
	return fmt.Sprint(e.First)
}

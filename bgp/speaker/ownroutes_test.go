package speaker

import (
	"os"
	"strings"
	"testing"
)

func TestLinkedVersion(t *testing.T) {
	const module = "github.com/osrg/gobgp/v3 v3.37.0"
	text, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), module+"\n") {
		t.Errorf("go.mod does not require %s; compare the signatures in ownroutes.go, queue.go and encoding.go with the new version, and update this test", module)
	}
}

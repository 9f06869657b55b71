package flowscmd

import (
	"testing"

	"github.com/causeway-net/causeway/flows"
)

func TestOwner(t *testing.T) {
	e := flows.End{Identity: &flows.Identity{Type: flows.Workload, Namespace: "shop", Name: "virt-launcher-db", Owner: "VirtualMachine/db"}}
	if got := endText(e); got != "shop/virt-launcher-db (VirtualMachine/db)" {
		t.Errorf("the end is shown as %q", got)
	}
	for namespace, want := range map[string]bool{"shop": true, "other": false} {
		if got := (target{namespace: namespace, name: "db"}).selects(e); got != want {
			t.Errorf("%s/db selects the machine: %v", namespace, got)
		}
	}
}

package felix

import (
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features/migration"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// standbyJournal records the calls of SetStandby.
type standbyJournal struct {
	migration.Holders
	standby map[model.AttachmentKey]bool
}

func (j standbyJournal) SetStandby(key model.AttachmentKey, standby bool) error {
	j.standby[key] = standby
	return nil
}

// A superseded pod and a recovered standby lose their routes, and a repeated ADD does not restore them (I1).
func TestInactivePodsHaveNoRoute(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	parts := new(otherParts)
	d := newDataplane(t, parts)
	journal := standbyJournal{standby: map[model.AttachmentKey]bool{}}
	d.cfg.Holders = journal
	d.Connect(Consumers{BGP: parts, Attached: func(model.Endpoint) {}})
	runTasks(t, d)
	d.Set(testSnapshot())
	d.SetPolicy(&watch.PolicyUpdate{})
	sandbox.Until(t, "readiness", func() bool { return d.Healthy() == nil })

	superseded := endpoint("x", "10.0.0.200")
	standby := endpoint("y", "10.0.0.201")
	active := endpoint("z", "10.0.0.202")
	pods := []model.Endpoint{superseded, standby, active}
	for _, pod := range pods {
		peer := "p" + pod.HostInterface
		sandbox.Run(t, "ip", "link", "add", pod.HostInterface, "up", "type", "veth", "peer", "name", peer)
		sandbox.Run(t, "ip", "link", "set", peer, "up")
	}
	attachAll := func() {
		for _, pod := range pods {
			if err := d.Attach(t.Context(), pod); err != nil {
				t.Fatal(err)
			}
		}
	}
	attachAll()
	d.Supersede(superseded.Key)
	standby.Standby = true
	d.AdoptMachine(standby)
	d.AdoptMachine(active)
	attachAll()

	sandbox.Until(t, "only the active pod's route", func() bool {
		routes := sandbox.Run(t, "ip", "route")
		return strings.Count(routes, "dev cali") == 1 && strings.Contains(routes, "10.0.0.202 dev caliz")
	})
	if !journal.standby[superseded.Key] {
		t.Error("the journal lacks the superseded pod")
	}
	parts.mu.Lock()
	defer parts.mu.Unlock()
	if !slices.Equal(parts.hostRoutes, active.Addresses) {
		t.Errorf("host routes %v, want %v", parts.hostRoutes, active.Addresses)
	}
}

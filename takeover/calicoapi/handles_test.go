package calicoapi

import (
	"testing"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/blockroutes"
	"github.com/causeway-net/causeway/internal/model"
	ipamkube "github.com/causeway-net/causeway/ipam/kube"
)

// TestMachinesInBlock reads a block with a stopped and a migrating machine, and removes the migration's target.
func TestMachinesInBlock(t *testing.T) {
	stored, err := decode([]byte(`{"kind":"IPAMBlock","spec":{"cidr":"10.0.0.0/31","affinity":"host:n1","allocations":[0,1],"attributes":[
		{"handle_id":"net.vmi.ns.stopped"},
		{"handle_id":"net.vmi.ns.db","secondary":{"node":"n1","vmi-name":"db"},"alternateOwnerAttrs":{"node":"n2","vmi-name":"db"}}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	o := stored.DeepCopy()
	convert.View(o)
	LabelHandles(o)
	for _, label := range []string{
		ipamkube.HandlePrefix + model.NodeMark("net.vmi.ns.stopped"), ipamkube.HandlePrefix + model.NodeMark("net.vmi.ns.db"), blockroutes.BorrowerLabel("n2"),
	} {
		if _, ok := o.GetLabels()[label]; !ok {
			t.Errorf("%s is not among the labels %v", label, o.GetLabels())
		}
	}
	if err := toStored(o, stored, 32); err != nil || len(o.GetLabels()) > 0 {
		t.Errorf("derived labels are stored: %v, %v", o.GetLabels(), err)
	}

	o = stored.DeepCopy()
	migrating := func() map[string]any {
		return listOf(o.Object["spec"].(map[string]any), "attributes")[1].(map[string]any)
	}
	delete(migrating(), "alternateOwnerAttrs")
	if err := toStored(o, stored, 32); err != nil || migrating()["alternateOwnerAttrs"] != nil {
		t.Errorf("the target is not removed: %v, %v", migrating(), err)
	}
}

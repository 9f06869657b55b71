package watch

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	egressapi "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/internal/model"
)

// TestGatewayStatus checks that the older gateway keeps a shared address, and that invalid entries of a status are skipped.
func TestGatewayStatus(t *testing.T) {
	in := felixInput(t, "egressIPSupport: EnabledPerNamespace", "")
	for i, c := range []struct{ name, addresses string }{
		{"old", "{address: 192.0.2.1, nodes: [n2, n2, '', n1]}"},
		{"new", "{address: 192.0.2.1, nodes: [n3]}, {address: 127.0.0.1, nodes: [n3]}, {address: 192.0.2.2, nodes: [n3]}"},
	} {
		g := &egressapi.EgressGateway{}
		if err := yaml.UnmarshalStrict([]byte("{spec: {ipPools: [{name: egress}]}, status: {addresses: ["+c.addresses+"]}}"), g); err != nil {
			t.Fatal(err)
		}
		g.ObjectMeta = metav1.ObjectMeta{Namespace: "a", Name: c.name, CreationTimestamp: metav1.NewTime(time.Unix(int64(i+1), 0))}
		in.Objects = append(in.Objects, Sourced{Object: Check(g, policyOptions)})
	}
	s := Build(in, policyOptions)
	const want = "[{192.0.2.1 EgressGateway a/old [n2 n1]} {192.0.2.2 EgressGateway a/new [n3]}]"
	if got := fmt.Sprint(s.Egress); got != want || len(s.Problems) != 2 {
		t.Errorf("got %s, want %s and two problems:\n%s", got, want, problems(s))
	}
}

// TestEgressUpdateOrder checks that the dataplane has its egress entries whenever a snapshot enables egress addresses.
func TestEgressUpdateOrder(t *testing.T) {
	var calls []string
	p := &Publisher{
		Options: policyOptions, Log: slog.New(slog.DiscardHandler),
		Publish: func(*model.Snapshot) { calls = append(calls, "snapshot") },
		Egress:  func(egressresolver.Config) { calls = append(calls, "entries") },
	}
	p.Update(felixInput(t, "egressIPSupport: EnabledPerNamespace", ""))
	p.Update(felixInput(t, "egressIPSupport: Disabled", ""))
	if want := []string{"entries", "snapshot", "snapshot", "entries"}; !slices.Equal(calls, want) {
		t.Errorf("got %v, want %v", calls, want)
	}
}

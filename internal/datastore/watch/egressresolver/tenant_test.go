package egressresolver

import (
	"testing"
)

// TestNamespacePosesAsAnother checks that a namespace's labels cannot replace its name, as a client or as the home of a
// gateway.
func TestNamespacePosesAsAnother(t *testing.T) {
	for _, key := range []string{"projectcalico.org/name", "kubernetes.io/metadata.name"} {
		shops := gateway("shop", "red", "192.0.2.1 n2")
		shops.Clients = sel(key + " == 'shop'")
		n := started(gateway("guest", "red", "192.0.2.2 n2"), shops)
		n.SetNamespace("shop", nil, Selection{})
		n.SetNamespace("guest", map[string]string{key: "shop"}, Selection{})
		rule := Rule{Gateways: sel("all()"), Namespaces: sel(key + " == 'shop'")}
		if got, _ := n.gateways("guest", rule); len(got) > 0 {
			t.Errorf("%s: guest may use %s", key, got[0].Key)
		}
		if got, none := n.gateways("shop", rule); len(got) != 1 || got[0].Key != shops.Key {
			t.Errorf("%s: shop uses %v (%s), want only its own gateway", key, got, none)
		}
	}
}

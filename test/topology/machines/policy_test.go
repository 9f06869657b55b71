package machines

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// policyChange denies connections that the target has only as copies. It then allows everything, which proves that
// each forbidden packet of the other cases would be detected.
func policyChange(t *testing.T, m *machine) {
	m.migrate(t, "n3")
	remove := m.create(t, "networkpolicies", `{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: deny, namespace: default},
  spec: {order: 1, selector: app == 'machine', types: [Egress], egress: [{action: Deny}]}}`)
	denied := m.take(t, func(f *flow) bool { return f.outbound })
	eventually(t, "the guest's connections are cut", func() error {
		start := time.Now()
		for range 3 {
			m.awaitAll(t, "under the new policy")
		}
		if i := slices.IndexFunc(denied, func(f *flow) bool { return f.echoedSince(start) }); i >= 0 {
			return fmt.Errorf("%s continues", denied[i])
		}
		return nil
	})
	start := time.Now()
	m.migrate(t, "n1")
	for _, f := range denied {
		if f.echoedSince(start) {
			t.Errorf("the migration has revived %s", f)
		}
	}
	remove()
	m.openIdle(t)
	m.create(t, "networkpolicies", `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: open, namespace: default},
  spec: {podSelector: {matchLabels: {app: machine}}, ingress: [{}], egress: [{}]}}`)
	eventually(t, "all probes arrive", func() error {
		if seen := m.forbidden(t); len(seen) != m.probes {
			return fmt.Errorf("%d of %d: %q", len(seen), m.probes, seen)
		}
		return nil
	})
}

// take removes flows from those that must continue.
func (m *machine) take(t *testing.T, selected func(*flow) bool) (taken []*flow) {
	for _, f := range m.flows {
		if selected(f) {
			taken = append(taken, f)
			t.Cleanup(func() { f.conn.Close() })
		}
	}
	m.flows = slices.DeleteFunc(m.flows, selected)
	return taken
}

func natOutgoing(t *testing.T, b *bed) {
	b.needsOutside(t)
	b.set(t, "ippools", "v4", "natOutgoing", "true")
	b.set(t, "ippools", "v6", "natOutgoing", "true")
	translated(t, b.start(t, &played{}, nil), b.Hosts()[0].Addresses, b.Hosts()[2].Addresses)
}

func egressAddress(t *testing.T, b *bed) {
	b.needsOutside(t)
	b.set(t, "felixconfigurations", "default", "egressIPSupport", `"EnabledPerNamespaceOrPerPod"`)
	addresses := pairOf("198.51.100.1", "2001:db8:100::1")
	for _, a := range addresses {
		b.create(t, "ippools", fmt.Sprintf(`{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: egress-%d},
  spec: {cidr: %q, blockSize: %[1]d, nodeSelector: "!all()"}}`, a.BitLen(), netip.PrefixFrom(a, a.BitLen()-4).Masked()))
	}
	b.create(t, "egressgateways", fmt.Sprintf(`{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: partner, namespace: default},
  spec: {ipPools: [{name: egress-32}, {name: egress-128}], addresses: [%q, %q]}}`, addresses[0], addresses[1]))
	annotations := map[string]string{"egress.projectcalico.org/selector": "projectcalico.org/egw == 'partner'"}
	translated(t, b.start(t, &played{}, annotations), addresses, addresses)
}

func (b *bed) needsOutside(t *testing.T) {
	if b.BGP == "" {
		t.Skip("the outside has no route to the pools")
	}
}

// translated migrates a machine whose connections to the outside have a translated source. These may break, because
// the translation belongs to the source's node. All others must continue, and new ones must have the right source.
func translated(t *testing.T, m *machine, before, after pair) {
	leaves := func(p path) bool { return p.outbound && p.peer == m.outside }
	awaitSource := func(want pair) {
		t.Helper()
		for _, p := range slices.DeleteFunc(m.paths(), func(p path) bool { return !leaves(p) }) {
			eventually(t, "the source of "+p.String(), func() error {
				conn, err := m.connect(p, m.newToken())
				if err != nil {
					return err
				}
				defer conn.Close()
				if source := conn.RemoteAddr().String(); !slices.Contains(want[:], netip.MustParseAddrPort(source).Addr()) {
					return errors.New(source)
				}
				return nil
			})
		}
	}
	awaitSource(before)
	old := m.take(t, func(f *flow) bool { return leaves(f.path) })
	m.migrate(t, "n3")
	start := time.Now()
	awaitSource(after)
	m.awaitAll(t, "at the end")
	m.awaitBusy(t, "at the end")
	for _, f := range old {
		if f.interval > 0 {
			t.Logf("%s continues: %t", f, f.echoedSince(start))
		}
	}
}

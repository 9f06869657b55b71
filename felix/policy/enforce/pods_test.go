package enforce

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// fakeSink is a watch.PolicySink that stores its inputs.
type fakeSink map[model.Object]model.PolicyInput

func (w fakeSink) Set(t model.PolicyInput) error { w[t.Key()] = t; return nil }
func (w fakeSink) Remove(key model.Object)       { delete(w, key) }

// podsFixture connects pods to a fakeSink instead of the engine.
type podsFixture struct {
	*pods
	t   *testing.T
	has fakeSink
}

func newPodsFixture(t *testing.T, objects bool) *podsFixture {
	has := fakeSink{}
	return &podsFixture{newPods(has, objects), t, has}
}

// want checks all endpoints in the sink. Each is formatted as "Pod ns/name cali1 [addresses] unknown map[labels]".
func (j *podsFixture) want(pods ...string) {
	j.t.Helper()
	var have []string
	for _, t := range j.has {
		e, ok := t.(model.PolicyEndpoint)
		if !ok {
			continue
		}
		s := fmt.Sprintf("%s %s %v", e.ID, e.Interface, e.Addresses)
		if e.Unknown {
			s += " unknown"
		}
		if len(e.Labels) > 0 {
			s += fmt.Sprint(" ", e.Labels)
		}
		have = append(have, s)
	}
	if slices.Sort(have); !slices.Equal(have, pods) {
		j.t.Errorf("have %q\nwant %q", have, pods)
	}
}

func (j *podsFixture) set(eps ...model.PolicyEndpoint) {
	j.t.Helper()
	for _, ep := range eps {
		if err := j.Set(ep); err != nil {
			j.t.Fatal(err)
		}
	}
}

func (j *podsFixture) attached(eps ...model.Endpoint) {
	j.t.Helper()
	for _, ep := range eps {
		if err := j.attach(ep); err != nil {
			j.t.Fatal(err)
		}
	}
}

func attachment(container, pod, uid, iface, addr string) model.Endpoint {
	return model.Endpoint{
		Key: model.AttachmentKey{ContainerID: container, IfName: "eth0"}, Namespace: "prod", Pod: pod, PodUID: uid,
		HostInterface: iface, Addresses: addresses(addr),
	}
}

func addresses(in ...string) (out []netip.Addr) {
	for _, s := range in {
		out = append(out, netip.MustParseAddr(s))
	}
	return out
}

// localObject returns the object of a pod on this node. Its interface will be cali-NAME.
func localObject(name, uid string, addrs ...string) model.PolicyEndpoint {
	return model.PolicyEndpoint{
		ID: model.PolicyEndpointID{Namespace: "prod", Name: name}, UID: uid, Interface: "cali-" + name, Labels: map[string]string{"app": name}, Addresses: addresses(addrs...),
	}
}

// remoteObject returns the object of a pod on another node.
func remoteObject(name, addr string) model.PolicyEndpoint {
	ep := localObject(name, "", addr)
	ep.Interface = ""
	return ep
}

func key(container string) model.AttachmentKey {
	return model.AttachmentKey{ContainerID: container, IfName: "eth0"}
}

// empty checks that no state of removed pods is left.
func (j *podsFixture) empty() {
	j.t.Helper()
	if len(j.byID)+len(j.pods.attached)+len(j.namespaces) > 0 {
		j.t.Errorf("%v, %v and %v are left", j.byID, j.pods.attached, j.namespaces)
	}
}

// TestLocalPods checks that objects and attachments are combined correctly in any order.
func TestLocalPods(t *testing.T) {
	j := newPodsFixture(t, true)
	j.attached(attachment("c1", "a", "u1", "cali1", "10.0.0.1"))
	j.want("Pod prod/a cali1 [10.0.0.1] unknown")
	j.set(localObject("a", "u0")) // an earlier pod with the same name
	j.want("Pod prod/a cali1 [10.0.0.1] unknown")
	a := localObject("a", "u1")
	j.set(a)
	j.want("Pod prod/a cali1 [10.0.0.1] map[app:a]")

	j.Remove(a.Key()) // the object is deleted while the pod still runs
	j.want("Pod prod/a cali1 [10.0.0.1] map[app:a]")
	j.detach(key("c1"))
	j.want()
	j.empty()

	// The sandbox is replaced. The new attachment arrives before the old one is removed.
	j.set(localObject("a", "u2"))
	j.attached(attachment("c2", "a", "u2", "cali1", "10.0.0.2"), attachment("c3", "a", "u2", "cali1", "10.0.0.3"))
	j.detach(key("c2"))
	j.want("Pod prod/a cali1 [10.0.0.3] map[app:a]")

	// A second interface gets a separate endpoint.
	second := attachment("c3", "a", "u2", "cali2", "10.0.0.4")
	second.Key.IfName = "net1"
	j.attached(second)
	j.want("Pod prod/a cali1 [10.0.0.3] map[app:a]", "Pod prod/a/net1 cali2 [10.0.0.4] map[app:a]")
	j.detach(second.Key)
	j.want("Pod prod/a cali1 [10.0.0.3] map[app:a]")

	// The pod moves to another node. Its new object arrives while the old pod is still attached.
	j.set(remoteObject("a", "10.9.0.1"))
	j.want("Pod prod/a cali1 [10.0.0.3] map[app:a]")
	j.detach(key("c3"))
	j.want("Pod prod/a  [10.9.0.1] map[app:a]")
	j.empty()
	j.set(localObject("a", "u3")) // the pod moves back to this node
	j.want("Pod prod/a cali-a [] map[app:a]")
	j.Remove(a.Key())
	j.want()
	j.empty()
}

// TestStaticPod checks that a static pod is recognised, although the runtime passes a UID that differs from the UID of
// its mirror pod.
func TestStaticPod(t *testing.T) {
	j := newPodsFixture(t, true)
	pod := localObject("etcd", "mirror")
	pod.StaticUID = "hash"
	j.set(pod)
	j.attached(attachment("c", "etcd", "hash", "cali1", "10.0.0.1"))
	j.want("Pod prod/etcd cali1 [10.0.0.1] map[app:etcd]")
	j.attached(attachment("c", "etcd", "mirror", "cali1", "10.0.0.1"))
	j.want("Pod prod/etcd cali1 [10.0.0.1] map[app:etcd]")
}

// TestPodsWithoutObjects covers the file datastore, which has no Pod or Namespace objects. A pod is defined by its
// attachment, and a namespace exists while it has a pod.
func TestPodsWithoutObjects(t *testing.T) {
	j := newPodsFixture(t, false)
	a, b := attachment("c1", "a", "", "cali1", "10.0.0.1"), attachment("c2", "b", "", "cali2", "10.0.0.2")
	free := model.Endpoint{Key: model.AttachmentKey{ContainerID: "x", IfName: "eth0"}, HostInterface: "cali3"}
	j.attached(a, b, free, a)
	j.want("Pod /x/eth0 cali3 []", "Pod prod/a cali1 [10.0.0.1]", "Pod prod/b cali2 [10.0.0.2]")
	prod := model.Namespace{Name: "prod"}.Key()
	if j.has[prod] == nil {
		t.Error("the pods' namespace is missing")
	}
	j.detach(a.Key)
	if j.has[prod] == nil {
		t.Error("the namespace was removed while it still had a pod")
	}
	j.detach(b.Key)
	j.detach(free.Key)
	j.want()
	if len(j.has) > 0 {
		t.Errorf("%v is left", slices.Collect(maps.Keys(j.has)))
	}
	j.empty()
}

// TestExpectedPods checks that a pod that is not attached yet has an endpoint without addresses.
func TestExpectedPods(t *testing.T) {
	j := newPodsFixture(t, true)
	j.set(localObject("a", "u1"))
	j.want("Pod prod/a cali-a [] map[app:a]")
	j.Remove(localObject("a", "").Key())
	j.want()

	// After a detach the pod is expected again, even if its status still has addresses, because a new sandbox follows.
	j.set(localObject("a", "u1"))
	j.attached(attachment("c1", "a", "u1", "cali-a", "10.0.0.1"))
	j.want("Pod prod/a cali-a [10.0.0.1] map[app:a]")
	running := localObject("a", "u1", "10.0.0.1")
	j.set(running)
	j.detach(key("c1"))
	j.want("Pod prod/a cali-a [] map[app:a]")
	running.Labels = map[string]string{"app": "b"}
	j.set(running)
	j.want("Pod prod/a cali-a [] map[app:b]")
	j.attached(attachment("c2", "a", "u1", "cali-a", "10.0.0.2"))
	j.want("Pod prod/a cali-a [10.0.0.2] map[app:b]")

	// The object of the next pod with this name arrives while the previous pod is still attached.
	j.set(localObject("a", "u2"))
	j.want("Pod prod/a cali-a [10.0.0.2] unknown")
	j.detach(key("c2"))
	j.want("Pod prod/a cali-a [] map[app:a]")

	// The attachment and the object have different UIDs.
	j.attached(attachment("c3", "a", "u3", "cali-a", "10.0.0.3"))
	j.want("Pod prod/a cali-a [10.0.0.3] unknown")
	j.detach(key("c3"))

	// A terminated pod keeps its endpoint while it is attached. After the detach no new sandbox is expected, and the
	// addresses in its status are ignored.
	j.attached(attachment("c4", "a", "u2", "cali-a", "10.0.0.4"))
	ending := localObject("a", "u2", "10.0.0.4")
	ending.Interface = ""
	j.set(ending)
	j.want("Pod prod/a cali-a [10.0.0.4] map[app:a]")
	j.detach(key("c4"))
	j.want()
	j.Remove(ending.Key())
	j.empty()

	// If this agent never attached the pod, the endpoint has the addresses from the pod's status.
	j.set(localObject("b", "u1", "10.0.0.1"))
	j.want("Pod prod/b  [10.0.0.1] map[app:b]")
}

// TestRecalledPods checks that an object from the previous agent's cache applies only to the same pod, and not to a
// later pod with the same name.
func TestRecalledPods(t *testing.T) {
	for name, c := range map[string]struct {
		uid, addr string
		known     bool
	}{
		"same pod": {"u1", "10.0.0.1", true}, "same pod, new sandbox": {"u1", "10.0.0.2", true}, "another pod": {"u2", "10.0.0.1", false},
		"no UID, same address": {"", "10.0.0.1", true}, "no UID, new address": {"", "10.0.0.2", false},
	} {
		j := newPodsFixture(t, true)
		j.attached(attachment("c", "a", c.uid, "cali-a", c.addr))
		j.recalled = true
		j.set(localObject("a", "u1", "10.0.0.1"))
		want := "Pod prod/a cali-a [" + c.addr + "] unknown"
		if c.known {
			want = "Pod prod/a cali-a [" + c.addr + "] map[app:a]"
		}
		t.Log(name)
		j.want(want)
		// The datastore syncs, and no longer has the object. The running pod keeps its policy.
		j.recalled = false
		j.Remove(localObject("a", "").Key())
		j.want(want)
	}
}

// TestAttachOfAnExpectedPod checks that rules are generated in advance, so that attaching the pod only adds addresses.
func TestAttachOfAnExpectedPod(t *testing.T) {
	e := policy.New(policy.Config{})
	j := &podsFixture{pods: newPods(e, true), t: t}
	selected := model.PolicyID{Kind: model.PolicyNamespaced, Namespace: "prod", Name: "a"}
	for _, input := range []model.PolicyInput{
		model.Namespace{Name: "prod"},
		model.Policy{ID: selected, Tier: model.TierDefault, Subject: model.Subject{Selector: "app == 'a'"}, ForIngress: true,
			Ingress: []model.Rule{{Action: model.RuleAllow, Source: model.EntityRule{Selector: "has(app)"}}}},
		localObject("other", "o"),
	} {
		if err := j.Set(input); err != nil {
			t.Fatal(err)
		}
	}
	j.attached(attachment("c0", "other", "o", "cali-other", "10.0.0.9")) // IPv4 is in use
	j.set(localObject("a", "u1"))
	d := e.Flush()
	ahead := slices.IndexFunc(d.Endpoints, func(ep policy.Endpoint) bool { return ep.Interface == "cali-a" })
	if ahead < 0 || !d.Endpoints[ahead].Expected() || len(d.Endpoints[ahead].Ingress.Tiers) != 1 || len(d.Chains) != 1 {
		t.Fatalf("delta before the attachment: %+v", d)
	}
	want := d.Endpoints[ahead]
	if n := e.Size().Endpoints; n != 1 || len(e.Endpoints()) != 1 {
		t.Errorf("%d endpoints, listed %v", n, e.Endpoints())
	}
	if n := e.Applies(selected); n != 0 {
		t.Errorf("the policy applies to %d endpoints, want none: the pod is only expected", n)
	}

	j.attached(attachment("c1", "a", "u1", "cali-a", "10.0.0.1"))
	d = e.Flush()
	at := netip.MustParseAddr("10.0.0.1")
	want.Addresses, want.Sources = []netip.Addr{at}, []netip.Prefix{netip.PrefixFrom(at, 32)}
	if len(d.Endpoints) != 1 || !d.Endpoints[0].Equal(&want) || len(d.ChangedSets) != 1 {
		t.Errorf("attached: %+v, want the endpoint %+v", d, want)
	}
	if d.Host != nil || len(d.Chains)+len(d.NewSets)+len(d.GoneEndpoints)+len(d.GoneChains)+len(d.GoneSets) > 0 {
		t.Errorf("attaching changes more than addresses: %+v", d)
	}
	if n := e.Applies(selected); n != 1 || e.Size().Endpoints != 2 {
		t.Errorf("attached: the policy applies to %d endpoints, size %+v", n, e.Size())
	}

	j.detach(key("c1"))
	d = e.Flush()
	want.Addresses, want.Sources = nil, nil
	if len(d.Endpoints) != 1 || !d.Endpoints[0].Equal(&want) || len(d.Chains)+len(d.GoneEndpoints)+len(d.GoneChains)+len(d.GoneSets) > 0 {
		t.Errorf("detached: %+v", d)
	}
	j.Remove(localObject("a", "").Key())
	if d = e.Flush(); len(d.GoneEndpoints) != 1 || len(d.GoneChains) != 1 {
		t.Errorf("after the object's deletion: %+v", d)
	}
}

// TestLimits checks that a pod's limits apply to its links while they are attached. They must not apply to the links of
// an earlier pod with the same name.
func TestLimits(t *testing.T) {
	j := newPodsFixture(t, true)
	limited := func(name, uid string, packets uint32) model.PolicyEndpoint {
		ep := localObject(name, uid)
		ep.Limits.Egress.Packets = packets
		return ep
	}
	want := func(want map[string]uint32) {
		t.Helper()
		have := map[string]uint32{}
		for link, l := range j.limits() {
			have[link] = l.Egress.Packets
		}
		if !maps.Equal(have, want) {
			t.Errorf("limits %v, want %v", have, want)
		}
	}
	j.set(limited("a", "1", 7), localObject("b", "2"))
	want(nil)
	j.attached(attachment("c1", "a", "1", "cali-a", "10.0.0.1"), attachment("c2", "b", "2", "cali-b", "10.0.0.2"))
	want(map[string]uint32{"cali-a": 7})
	j.set(limited("a", "1", 8), limited("b", "2", 9))
	want(map[string]uint32{"cali-a": 8, "cali-b": 9})
	j.set(limited("a", "3", 5))
	want(map[string]uint32{"cali-b": 9})
	j.Remove(localObject("b", "2").ID.Object())
	want(map[string]uint32{"cali-b": 9}) // the pod may still be running
	j.detach(model.AttachmentKey{ContainerID: "c2", IfName: "eth0"})
	want(nil)
}

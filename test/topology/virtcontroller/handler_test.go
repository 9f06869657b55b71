package virtcontroller

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

// finalizer is the one that virt-api adds to a new instance. virt-controller removes it after the last pod.
const finalizer = "kubevirt.io/foregroundDeleteVirtualMachine"

type guest struct {
	pod     string
	bridged *kubevirt.Guest // nil with other bindings, whose pods answer for the guest
	address netip.Addr      // at which it must be reachable
}

func isBridged(instance *unstructured.Unstructured) bool {
	devices, _, _ := unstructured.NestedSlice(instance.Object, "spec", "domain", "devices", "interfaces")
	first := devices[0].(map[string]any)
	return first["name"] == "default" && first["bridge"] != nil
}

// update patches the instance unless the cache is stale.
func (p *played) update(ctx context.Context, instance *unstructured.Unstructured, metadata, status string) error {
	return p.patch(ctx, kubevirt.Instances, p.name, `{"metadata": {%s "resourceVersion": %q}, "status": {%s}}`, metadata, instance.GetResourceVersion(), status)
}

// stepInstance makes one of virt-handler's writes.
func (p *played) stepInstance(ctx context.Context, instance *unstructured.Unstructured) error {
	phase := text(instance, "status", "phase")
	switch {
	case instance.GetDeletionTimestamp() != nil && phase == "Running":
		p.halt()
		return p.update(ctx, instance, "", `"phase": "Succeeded"`)
	case instance.GetDeletionTimestamp() != nil:
		return nil
	case !slices.Contains(instance.GetFinalizers(), finalizer) && !ended(instance):
		instance = instance.DeepCopy()
		instance.SetFinalizers(append(instance.GetFinalizers(), finalizer))
		_, err := p.resource(kubevirt.Instances).Update(ctx, instance, metav1.UpdateOptions{})
		return err
	case phase == "Scheduled":
		return p.boot(ctx, instance)
	case phase == "Running" && p.guest != nil && text(instance, "status", "migrationState", "migrationUid") != "":
		return p.stepMigration(ctx, instance)
	}
	return nil
}

func (p *played) boot(ctx context.Context, instance *unstructured.Unstructured) (err error) {
	for name, l := range p.launchers {
		if p.guest != nil || l.node != text(instance, "status", "nodeName") {
			continue
		}
		g := &guest{pod: name, address: l.address()}
		if isBridged(instance) {
			if l.binding, err = kubevirt.Bind(l.sandbox); err == nil {
				g.bridged, err = kubevirt.Boot(ctx, l.binding)
			}
			if err != nil {
				p.t.Errorf("%s: %v", name, err)
			}
		}
		p.guest = g
	}
	devices, _, _ := unstructured.NestedSlice(instance.Object, "spec", "domain", "devices", "interfaces")
	return p.update(ctx, instance, "", fmt.Sprintf(`"phase": "Running", "selinuxContext": "none",
		"conditions": [{"type": "LiveMigratable", "status": "True", "lastProbeTime": "2027-01-01T00:00:00Z", "lastTransitionTime": "2027-01-01T00:00:00Z"}],
		"interfaces": [{"name": %q, "infoSource": "domain", "ipAddress": %q}]`, devices[0].(map[string]any)["name"], p.address()))
}

func (p *played) address() netip.Addr {
	if p.guest == nil {
		return netip.Addr{}
	}
	return p.guest.address
}

func (p *played) stepMigration(ctx context.Context, instance *unstructured.Unstructured) error {
	field := func(name string) string { return text(instance, "status", "migrationState", name) }
	state := func(format string, args ...any) error {
		return p.update(ctx, instance, "", `"migrationState": {`+fmt.Sprintf(format, args...)+"}")
	}
	now := time.Now().UTC().Format(time.RFC3339)
	pod := field("targetPod")
	target := p.launchers[pod]
	moved := p.guest.pod == pod
	switch {
	case isSet(instance, "status", "migrationState", "completed"):
		return nil
	case moved && field("targetNodeDomainReadyTimestamp") == "":
		return state(`"targetNodeDomainReadyTimestamp": %q`, now)
	case moved && text(instance, "status", "nodeName") != target.node:
		return p.update(ctx, instance, fmt.Sprintf(`"labels": {"kubevirt.io/nodeName": %q},`, target.node), fmt.Sprintf(
			`"nodeName": %q, "evacuationNodeName": null, "migrationState": {"endTimestamp": %q}`, target.node, now))
	case moved:
		return state(`"completed": true`)
	case isSet(instance, "status", "migrationState", "abortRequested"):
		return state(`"abortStatus": "Succeeded", "failed": true, "completed": true, "endTimestamp": %q`, now)
	case target == nil:
		return state(`"failed": true, "completed": true, "endTimestamp": %q`, now)
	case field("targetNodeAddress") == "":
		p.plug(ctx, target)
		return state(`"targetNodeAddress": "192.0.2.100"`)
	case field("startTimestamp") == "":
		target.moveAt = time.Now().Add(time.Duration(100+p.random.IntN(300)) * time.Millisecond)
		return state(`"startTimestamp": %q`, now)
	case !p.stalled && time.Now().After(target.moveAt):
		p.move(pod, instance)
	}
	return nil
}

func (p *played) plug(ctx context.Context, target *launcher) {
	if p.guest.bridged == nil || target.binding != nil {
		return
	}
	var err error
	if target.binding, err = kubevirt.Bind(target.sandbox); err == nil {
		err = p.guest.bridged.Plug(ctx, target.binding)
	}
	if err != nil && p.hosts.get(target.node) != nil {
		p.t.Errorf("%s: %v", target.sandbox, err)
	}
}

// move resumes the guest in another pod. A bridged guest keeps its address, unless its owner has accepted the change.
func (p *played) move(pod string, instance *unstructured.Unstructured) {
	g, target := p.guest, p.launchers[pod]
	g.pod = pod
	if g.bridged != nil && instance.GetAnnotations()[optOut] != "false" {
		if target.address() != g.address {
			p.t.Errorf("the guest of %s has %s, but it migrates to a pod with %s", p.name, g.address, target.address())
		}
	}
	g.address = target.address()
	if g.bridged != nil {
		g.bridged.Resume(target.binding)
		_ = g.bridged.Announce() // without it the route follows KubeVirt's objects
	}
}

// unplug ends the QEMU of a pod.
func (p *played) unplug(pod string) {
	l := p.launchers[pod]
	switch {
	case p.guest == nil:
	case p.guest.pod == pod:
		p.halt()
	case l.binding != nil && p.guest.bridged != nil:
		p.guest.bridged.Unplug(l.binding)
	}
	l.binding = nil
}

func (p *played) halt() {
	if p.guest != nil && p.guest.bridged != nil {
		p.guest.bridged.Close()
	}
	p.guest = nil
}

package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/test/cluster"
)

// owners maps each address to its running pod, as that pod was at its start.
type owners struct {
	mu   sync.Mutex
	pods map[netip.Addr]*pod
}

func (o *owners) add(p *pod) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pods == nil {
		o.pods = map[netip.Addr]*pod{}
	}
	for _, a := range addresses(p) {
		if other := o.pods[a]; other != nil {
			return fmt.Errorf("%s was given to %s and to %s", a, other.Name, p.Name)
		}
		o.pods[a] = p
	}
	return nil
}

func (o *owners) remove(p *pod) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.pods, func(_ netip.Addr, owner *pod) bool { return owner == p })
}

func (o *owners) snapshot() map[netip.Addr]*pod {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.pods)
}

// compare returns an error if a pod has restarted or has other addresses than at its start.
func compare(start, now *pod) error {
	describe := func(p *pod) string {
		text := fmt.Sprintf("UID %s, addresses %v", p.UID, addresses(p))
		for _, c := range p.Status.ContainerStatuses {
			text += fmt.Sprintf(", container %s, running %t", c.ContainerID, c.State.Running != nil)
		}
		return text
	}
	if was, is := describe(start), describe(now); was != is {
		return fmt.Errorf("pod %s has changed from %s to %s", start.Name, was, is)
	}
	return nil
}

// checkAddresses compares pods, links and blocks. Each pod must be unchanged, and no address or link may have leaked.
func (s *scenario) checkAddresses(ctx context.Context, taken []string) error {
	started := s.owners.snapshot()
	slots, err := s.allocations(ctx)
	if err != nil {
		return err
	}
	list, err := s.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	var errs []error
	pods, perNode := map[string]*pod{}, map[string]int{}
	for i := range list.Items {
		if p := &list.Items[i]; !p.Spec.HostNetwork {
			pods[p.Name] = p
			perNode[p.Spec.NodeName]++
		}
	}
	for a, start := range started {
		if now := pods[start.Name]; now == nil {
			errs = append(errs, fmt.Errorf("pod %s is gone", start.Name))
		} else if err := compare(start, now); err != nil {
			errs = append(errs, err)
		}
		if owner := slots[a].ActiveOwnerAttrs; s.usesBlocks() && owner["pod"] != start.Name {
			errs = append(errs, fmt.Errorf("pod %s has %s, but its block has the owner %v", start.Name, a, owner))
		}
	}
	tunnels, err := s.tunnelAddresses(ctx)
	if err != nil {
		return err
	}
	for a, slot := range slots {
		var handle string
		if slot.HandleID != nil {
			handle = *slot.HandleID
		}
		node, stashed := strings.CutPrefix(handle, ipam.StashPrefix)
		p := pods[slot.ActiveOwnerAttrs["pod"]]
		switch {
		case stashed && slices.Contains(taken, node):
		case handle == "" && slot.ReleasedAt != nil:
		case tunnels[a.String()]:
		case p != nil && (len(addresses(p)) == 0 || slices.Contains(addresses(p), a)):
		case s.leakedByCalico(ctx, handle):
		default:
			errs = append(errs, fmt.Errorf("%s has leaked: handle %q, owner %v", a, handle, slot.ActiveOwnerAttrs))
		}
	}
	for _, n := range s.c.Nodes() {
		errs = append(errs, checkLinks(n, perNode[n.Name()]))
		if *hostLocal {
			errs = append(errs, s.checkHostLocal(ctx, n, list.Items, slices.Contains(taken, n.Name())))
		}
	}
	return errors.Join(errs...)
}

func checkLinks(n *cluster.Node, pods int) error {
	return n.Do(func() error {
		links, err := net.Interfaces()
		links = slices.DeleteFunc(links, func(l net.Interface) bool { return !strings.HasPrefix(l.Name, "cali") })
		if len(links) > pods {
			return fmt.Errorf("%s has %d pod links for %d pods", n, len(links), pods)
		}
		return err
	})
}

// allocations returns the allocated addresses of the blocks that are in use: Calico's until the takeover is finished.
func (s *scenario) allocations(ctx context.Context) (map[netip.Addr]v3.AllocationAttribute, error) {
	path := "/apis/crd.projectcalico.org/v1/ipamblocks"
	if s.finished {
		path = "/apis/projectcalico.org/v3/ipamblocks"
	}
	text, err := s.client.CoreV1().RESTClient().Get().AbsPath(path).SetHeader("Accept", "application/json").DoRaw(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	var blocks v3.IPAMBlockList
	if err := json.Unmarshal(text, &blocks); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	slots := map[netip.Addr]v3.AllocationAttribute{}
	for _, block := range blocks.Items {
		a := netip.MustParsePrefix(block.Spec.CIDR).Addr()
		for _, index := range block.Spec.Allocations {
			if index != nil {
				slots[a] = block.Spec.Attributes[*index]
			}
			a = a.Next()
		}
	}
	return slots, nil
}

func (s *scenario) tunnelAddresses(ctx context.Context) (map[string]bool, error) {
	nodes, err := s.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	all := map[string]bool{}
	for _, n := range nodes.Items {
		for key, value := range n.Annotations {
			if strings.HasSuffix(key, "TunnelAddr") {
				all[value] = true
			}
		}
	}
	return all, nil
}

// checkNodes checks that all nodes accept pods, and that each has only the rules of the network that runs it.
func (s *scenario) checkNodes(ctx context.Context, taken []string) error {
	return each(s.c.Nodes(), func(n *cluster.Node) error {
		object, err := s.client.CoreV1().Nodes().Get(ctx, n.Name(), metav1.GetOptions{})
		if err != nil {
			return err
		}
		for _, c := range object.Status.Conditions {
			if c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue || c.Type == corev1.NodeNetworkUnavailable && c.Status == corev1.ConditionTrue {
				return fmt.Errorf("%s: %s is %s: %s", n, c.Type, c.Status, c.Message)
			}
		}
		if err := checkRoutes(ctx, n, slices.Contains(taken, n.Name())); err != nil {
			return err
		}
		if s.finished { // the chains of Causeway's iptables backend have Calico's names
			return nil
		}
		chains, err := n.Exec(ctx, "nft", "list", "chains")
		if err != nil {
			return err
		}
		calico, causeway := strings.Contains(chains, "cali-FORWARD"), strings.Contains(chains, "table inet causeway ")
		if want := slices.Contains(taken, n.Name()); causeway != want || calico == want {
			return fmt.Errorf("%s: taken %t, but Calico's rules %t, Causeway's rules %t", n, want, calico, causeway)
		}
		return nil
	})
}

// checkProblems returns an error if the agent of a taken node reports a problem or a warning.
func (s *scenario) checkProblems(ctx context.Context, taken []string) error {
	return each(taken, func(node string) error {
		text, err := s.c.Node(node).Exec(ctx, "curl", "-fsS", "--unix-socket", "/run/causeway/agent.sock", "http://agent/status")
		if err != nil {
			return err
		}
		var status struct{ Problems, Warnings []json.RawMessage }
		if err := json.Unmarshal([]byte(text), &status); err != nil {
			return fmt.Errorf("%s: status: %w", node, err)
		}
		if all := slices.Concat(status.Problems, status.Warnings); len(all) > 0 {
			return fmt.Errorf("%s reports %s", node, all)
		}
		return nil
	})
}

// checkDiscovery returns an error if an API group is unavailable, which would block the deletion of namespaces. Calico's
// API server depends on the pod network.
func (s *scenario) checkDiscovery() error {
	_, _, err := s.client.Discovery().ServerGroupsAndResources()
	return err
}

// checkRoutes returns an error if the node has a route of the network that does not run it. Nothing would withdraw it.
func checkRoutes(ctx context.Context, n *cluster.Node, taken bool) error {
	protocols := []string{" proto 82 "}
	if taken {
		protocols = []string{" proto bird ", " proto 80 "}
	}
	routes, err := n.Exec(ctx, "ip", "route", "show", "table", "all")
	for route := range strings.Lines(routes) {
		if slices.ContainsFunc(protocols, func(p string) bool { return strings.Contains(route, p) }) {
			return fmt.Errorf("%s: taken %t, but it has the route %s", n, taken, route)
		}
	}
	return err
}

// checkCollector returns an error if Calico's garbage collector has confirmed a leak. It then releases the address,
// which hides a real leak from checkAddresses.
func (s *scenario) checkCollector(ctx context.Context) error {
	files, _ := filepath.Glob(s.log.path("*-calico-kube-controllers.log")) // the pattern is valid
	if len(files) == 0 {
		return errors.New("calico-kube-controllers has no log")
	}
	var errs []error
	for _, file := range files {
		text, err := os.ReadFile(file)
		errs = append(errs, err)
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "Confirmed IP leak") && !s.leakedByCalico(ctx, line) {
				errs = append(errs, errors.New(strings.TrimSpace(line)))
			}
		}
	}
	return errors.Join(errs...)
}

var failedCalicoADD = regexp.MustCompile(`sandbox "([0-9a-f]{64})": plugin type="calico" failed \(add\)`)

// leakedByCalico reports whether a text names a sandbox whose ADD failed in Calico's plugin. If the API server stops
// during that ADD, the plugin cannot release its address.
func (s *scenario) leakedByCalico(ctx context.Context, text string) bool {
	events, err := s.client.CoreV1().Events("").List(ctx, metav1.ListOptions{FieldSelector: "reason=FailedCreatePodSandBox"})
	if err != nil {
		return false
	}
	return slices.ContainsFunc(events.Items, func(e corev1.Event) bool {
		m := failedCalicoADD.FindStringSubmatch(e.Message)
		return m != nil && strings.Contains(text, m[1]) && strings.Contains(e.Message, "connection refused")
	})
}

package takeover

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/test/cluster"
)

// hostLocalDir has one file for each address that host-local has assigned.
const hostLocalDir = "/var/lib/cni/networks/k8s-pod-network"

// poolAnnotations matches the namespaces' choice of pools. With host-local both namespaces share the same pools.
var poolAnnotations = regexp.MustCompile(`(?m)^  annotations: .*pools.*\n`)

// usesBlocks reports whether each pod's address must be in an IPAMBlock.
func (s *scenario) usesBlocks() bool { return !*hostLocal || s.finished }

// checkHostLocal checks that the node's pods have addresses of its podCIDRs. Unless the node is taken, host-local must
// have reserved exactly these addresses.
func (s *scenario) checkHostLocal(ctx context.Context, n *cluster.Node, pods []pod, taken bool) error {
	node, err := s.client.CoreV1().Nodes().Get(ctx, n.Name(), metav1.GetOptions{})
	if err != nil {
		return err
	}
	var used, reserved []string
	for _, p := range pods {
		if p.Spec.HostNetwork || p.Spec.NodeName != n.Name() {
			continue
		}
		for _, a := range addresses(&p) {
			if !slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool { return netip.MustParsePrefix(cidr).Contains(a) }) {
				return fmt.Errorf("pod %s has %s, outside the podCIDRs %v of %s", p.Name, a, node.Spec.PodCIDRs, n)
			}
			used = append(used, a.String())
		}
	}
	if taken {
		return nil
	}
	files, err := os.ReadDir(n.Path(hostLocalDir))
	for _, f := range files {
		if _, err := netip.ParseAddr(f.Name()); err == nil {
			reserved = append(reserved, f.Name())
		}
	}
	if slices.Sort(used); !slices.Equal(used, reserved) {
		return errors.Join(fmt.Errorf("%s: pods have %v, but host-local has reserved %v", n, used, reserved), err)
	}
	return err
}

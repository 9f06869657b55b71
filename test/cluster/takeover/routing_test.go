package takeover

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/causeway-net/causeway/test/cluster/calico"
)

// The values of -routing.
const (
	mesh       = "mesh"       // and the ToRs
	reflectors = "reflectors" // and the ToRs
	vxlanOnly  = "vxlan"      // without BGP, as Kubespray and RKE2 install Calico
)

const reflectorPeer = `apiVersion: crd.projectcalico.org/v1
kind: BGPPeer
metadata: {name: reflectors}
spec: {nodeSelector: all(), peerSelector: has(reflector)}
`

// checkVariant refuses the flags with which Calico does not work on the test cluster.
func checkVariant() error {
	switch {
	case *routing == mesh || *routing == reflectors:
		return nil
	case *routing != vxlanOnly:
		return fmt.Errorf("-routing %q: use %s, %s or %s", *routing, mesh, reflectors, vxlanOnly)
	case *hostLocal:
		return errors.New("-host-local: Calico has no VXLAN with this IPAM; use another -routing")
	case *operator:
		return errors.New("-operator: the control plane needs BGP routes to Calico's API server; use another -routing")
	}
	return nil
}

// installCalico installs Calico with the pools and peers of -routing.
func (s *scenario) installCalico(ctx context.Context) {
	ipPools, objects := s.testdata("pools.yaml"), s.testdata("collector.yaml")
	if *hostLocal {
		ipPools = s.testdata("pools-host-local.yaml")
	}
	switch *routing {
	case mesh:
		objects += "---\n" + s.testdata("bgp.yaml")
	case reflectors:
		objects += "---\n" + strings.Replace(s.testdata("bgp.yaml"), "nodeToNodeMeshEnabled: true", "nodeToNodeMeshEnabled: false", 1) + "---\n" + reflectorPeer
		for verb, value := range map[string]string{"label": "reflector=true", "annotate": "projectcalico.org/RouteReflectorClusterID=224.0.0.1"} {
			_, err := s.c.Kubectl(ctx, verb, "nodes", "node1", "node3", value)
			s.must(err)
		}
	case vxlanOnly:
		ipPools = strings.ReplaceAll(ipPools, "vxlanMode: Never, natOutgoing: false", "vxlanMode: CrossSubnet, natOutgoing: true")
	}
	if *routing != vxlanOnly && !*hostLocal {
		s.loosenReversePathFilter(ctx)
	}
	var err error
	s.files, err = s.release.Install(ctx, s.c, calico.Config{Pools: ipPools, Objects: objects, BGP: *routing != vxlanOnly, HostLocal: *hostLocal})
	s.must(err)
	s.awaitToRs(ctx)
}

// loosenReversePathFilter changes a strict rp_filter to a loose one. Between a routed pool and a VXLAN pool only one
// direction uses the tunnel, so a strict filter drops this traffic under Calico, before the takeover.
func (s *scenario) loosenReversePathFilter(ctx context.Context) {
	for _, n := range s.c.Nodes() {
		mode, err := n.Exec(ctx, "sysctl", "-n", "net.ipv4.conf.default.rp_filter")
		s.must(err)
		if strings.TrimSpace(mode) == "1" {
			_, err = n.Exec(ctx, "sysctl", "-w", "net.ipv4.conf.all.rp_filter=2")
			s.must(err)
		}
	}
}

func (s *scenario) awaitToRs(ctx context.Context) {
	if *routing != vxlanOnly {
		s.must(s.c.AwaitSessions(ctx))
	}
}

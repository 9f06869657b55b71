package takeover

import (
	"context"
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

// installCalico installs Calico with the pools and peers of -routing.
func (s *scenario) installCalico(ctx context.Context, release *calico.Release) {
	objects := s.testdata("network.yaml")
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
		objects = strings.ReplaceAll(objects, "vxlanMode: Never, natOutgoing: false", "vxlanMode: CrossSubnet, natOutgoing: true")
	default:
		s.t.Fatalf("-routing %q: use %s, %s or %s", *routing, mesh, reflectors, vxlanOnly)
	}
	s.must(release.Install(ctx, s.c, objects, *routing != vxlanOnly))
	s.awaitToRs(ctx)
}

func (s *scenario) awaitToRs(ctx context.Context) {
	if *routing != vxlanOnly {
		s.must(s.c.AwaitSessions(ctx))
	}
}

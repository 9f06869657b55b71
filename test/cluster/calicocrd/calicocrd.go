// Package calicocrd installs stand-ins for the CRDs of crd.projectcalico.org/v1, for tests without Calico's programs.
// Their schemas accept every field. Only IPAMBlock's is strict, so that it prunes the fields that Calico's CRD prunes.
// It always has the field alternateOwnerAttrs of 3.32. Beside an older Calico, no pod gets a persistent address.
package calicocrd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// kinds maps each kind to the first minor version of Calico 3 that has it. 0 means 3.26 or older.
var kinds = map[string]int{
	"BGPConfiguration": 0, "BGPFilter": 0, "BGPPeer": 0, "BlockAffinity": 0, "CalicoNodeStatus": 0, "ClusterInformation": 0,
	"FelixConfiguration": 0, "GlobalNetworkPolicy": 0, "GlobalNetworkSet": 0, "HostEndpoint": 0, "IPAMBlock": 0, "IPAMConfig": 0,
	"IPAMHandle": 0, "IPPool": 0, "IPReservation": 0, "KubeControllersConfiguration": 0, "NetworkPolicy": 0, "NetworkSet": 0,
	"Tier": 29, "StagedGlobalNetworkPolicy": 30, "StagedKubernetesNetworkPolicy": 30, "StagedNetworkPolicy": 30,
}

var namespaced = []string{"NetworkPolicy", "NetworkSet", "StagedKubernetesNetworkPolicy", "StagedNetworkPolicy"}

const crd = `---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[2]s.crd.projectcalico.org}
spec:
  group: crd.projectcalico.org
  names: {kind: %[1]s, plural: %[2]s}
  scope: %[3]s
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: %[4]s}}]
`

const (
	anySchema   = `{type: object, x-kubernetes-preserve-unknown-fields: true}`
	blockSchema = `{type: object, properties: {spec: {type: object,
    required: [allocations, attributes, cidr, strictAffinity, unallocated],
    properties: {
      affinity: {type: string}, cidr: {type: string}, deleted: {type: boolean}, strictAffinity: {type: boolean},
      allocations: {type: array, items: {type: integer, nullable: true}},
      unallocated: {type: array, items: {type: integer}},
      attributes: {type: array, items: {type: object, properties: {
        alternateOwnerAttrs: {type: object, additionalProperties: {type: string}},
        handle_id: {type: string}, secondary: {type: object, additionalProperties: {type: string}}}}},
      sequenceNumber: {type: integer, format: int64, default: 0},
      sequenceNumberForAllocation: {type: object, additionalProperties: {type: integer, format: int64}}}}}}`
)

// Install creates the CRDs of Calico 3.minor, and waits until they are served.
func Install(ctx context.Context, cfg *rest.Config, minor int) error {
	var all []byte
	for kind, since := range kinds {
		if since > minor {
			continue
		}
		plural, scope, schema := strings.ToLower(kind)+"s", "Cluster", anySchema
		plural = strings.NewReplacer("ys", "ies", "statuss", "statuses").Replace(plural)
		if slices.Contains(namespaced, kind) {
			scope = "Namespaced"
		}
		if kind == "IPAMBlock" {
			schema = blockSchema
		}
		all = fmt.Appendf(all, crd, kind, plural, scope, schema)
	}
	_, err := apiserver.ApplyYAML(ctx, cfg, all)
	return err
}

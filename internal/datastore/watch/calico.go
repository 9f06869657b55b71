package watch

import "github.com/causeway-net/causeway/internal/model"

// This file has the behaviour that must match Calico's while both run in one cluster.

// minor32 is the minor version that changed the order of policies and began to set LOCAL_PREF.
const minor32 = 32

// sortKey returns model.Policy.SortKey. Up to 3.31, Felix sorts policies of equal order by the name of its PolicyKey
// (felix/calc/policy_sorter.go, PolKVLess). id.Name is the stored name, with its tier.
func (o Options) sortKey(id model.PolicyID) string {
	if o.CalicoMinor == 0 || o.CalicoMinor >= minor32 || id.Kind == model.PolicyCluster {
		return ""
	}
	key := id.Name
	if id.Kind == model.PolicyKubernetes || id.Kind == model.PolicyStagedKubernetes {
		key = "knp.default." + key
	}
	if id.Kind.Staged() {
		key = "staged:" + key
	}
	if id.Namespace != "" {
		key = id.Namespace + "/" + key
	}
	return key
}

// priorityAsLocalPref returns model.BGPConfig.PriorityAsLocalPref.
func (o Options) priorityAsLocalPref() bool { return o.CalicoMinor >= minor32 }

package flows

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Type is the kind of an end.
type Type string

// The types.
const (
	Workload   Type = "workload"
	Node       Type = "node"       // a host, with its host-network pods
	NetworkSet Type = "networkset" // an outside address in a NetworkSet or GlobalNetworkSet
	Network    Type = "network"    // any other outside address; Name is Public, Private or Others
	UnknownPod Type = "unknown"    // an address of an IP pool that no node has a lease for
)

// The names of the type Network. The first two are Calico's.
const (
	Public  = "pub"
	Private = "pvt"
	Others  = "other" // addresses above a limit, as in a flood; they may be pods'
)

// Identity is an end as policy selects it. Pods of one workload have several identities if their labels differ.
type Identity struct {
	Type      Type   `json:"type"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"` // see WorkloadName
	// Kind is set only in the results of an analysis. See WorkloadKind.
	Kind           string               `json:"kind,omitempty"`
	Labels         map[string]string    `json:"labels,omitempty"`
	ServiceAccount string               `json:"serviceAccount,omitempty"`
	Ports          []model.EndpointPort `json:"ports,omitempty"`
	// Owner is KIND/NAME of the workload that keeps the addresses, if they are persistent.
	Owner string `json:"owner,omitempty"`
	// Domains has the DNS names of an outside destination; see DNS.Domains.
	Domains []string `json:"domains,omitempty"`
}

func (i *Identity) outside() bool { return i.Type != Workload && i.Type != Node }

// ID is a hash of an Identity or a Verdict. It is never 0.
type ID uint64

// IDOf returns the hash of a value.
func IDOf[T *Identity | *Verdict](v T) ID {
	text, _ := json.Marshal(v) // both types always encode
	sum := sha256.Sum256(text)
	return ID(binary.BigEndian.Uint64(sum[:]) | 1)
}

// Title returns the name for tables, such as "shop/web", "node n1", "api.example.org" or "public network".
func (i *Identity) Title() string {
	name := strings.TrimPrefix(i.Namespace+"/"+i.Name, "/")
	switch {
	case len(i.Domains) > 0:
		return plural.List(i.Domains, 2)
	case i.Type == Workload:
		return name
	case i.Type == UnknownPod:
		return "unknown pod"
	case i.Type != Network:
		return string(i.Type) + " " + name
	case name == Public:
		return "public network"
	case name == Private:
		return "private network"
	}
	return "other addresses"
}

// Kubernetes cuts a generateName to 58 characters and appends five characters of this alphabet
// (k8s.io/apiserver/pkg/storage/names, k8s.io/apimachinery/pkg/util/rand).
const (
	maxGeneratedName = 63
	randomLength     = 5
)

var (
	randomSuffix  = regexp.MustCompile(`-[bcdfghjklmnpqrstvwxz2456789]{5}$`)
	ordinalSuffix = regexp.MustCompile(`-\d+$`)
	minuteSuffix  = regexp.MustCompile(`-\d{8}$`) // a CronJob appends the minutes since 1970
)

// WorkloadName returns the name of a pod's Deployment, StatefulSet, DaemonSet, CronJob or Job, or else its own name
// without a generated suffix.
func WorkloadName(pod string, labels map[string]string) string {
	if job := jobName(labels); job != "" {
		return minuteSuffix.ReplaceAllString(job, "")
	}
	if labels["statefulset.kubernetes.io/pod-name"] != "" {
		return ordinalSuffix.ReplaceAllString(pod, "")
	}
	hash := labels["pod-template-hash"] + labels["rollouts-pod-template-hash"]
	name := randomSuffix.ReplaceAllString(pod, "")
	if name == pod && len(pod) == maxGeneratedName && hash+labels["controller-revision-hash"] != "" {
		name = pod[:maxGeneratedName-randomLength]
	}
	if at := strings.LastIndexByte(name, '-'); at > 0 && hash != "" && strings.HasPrefix(hash, name[at+1:]) {
		return name[:at]
	}
	return name
}

func jobName(labels map[string]string) string {
	return cmp.Or(labels["batch.kubernetes.io/job-name"], labels["job-name"])
}

// WorkloadKind returns the kind of a pod's workload, which it derives from the labels that the controllers add. It
// returns "" for other pods. Workloads of different kinds can have the same name.
func (i *Identity) WorkloadKind() string {
	job := jobName(i.Labels)
	switch {
	case i.Kind != "" || i.Type != Workload:
		return i.Kind
	case job != "" && minuteSuffix.MatchString(job):
		return "CronJob"
	case job != "":
		return "Job"
	case i.Labels["statefulset.kubernetes.io/pod-name"] != "":
		return "StatefulSet"
	case i.Labels["pod-template-hash"] != "":
		return "Deployment"
	case i.Labels["rollouts-pod-template-hash"] != "":
		return "Rollout"
	case i.Labels["pod-template-generation"] != "":
		return "DaemonSet"
	}
	return ""
}

// Generated reports whether a name ends in a number, or in a suffix that Kubernetes generates.
func Generated(name string) bool {
	return ordinalSuffix.MatchString(name) || randomSuffix.MatchString(name)
}

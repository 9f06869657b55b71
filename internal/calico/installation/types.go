package installation

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// The API group of Calico's operator, and the kind that Convert reads.
const (
	Group = "operator.tigera.io"
	Kind  = "Installation"
)

// Installation has the fields of operator.tigera.io/v1 that Convert reads (tigera/operator,
// api/v1/installation_types.go). KnownField accepts the other fields.
type Installation struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        metav1.ObjectMeta `json:"metadata"`
	Spec            spec              `json:"spec"`
}

type spec struct {
	Variant                  string            `json:"variant"`
	KubernetesProvider       string            `json:"kubernetesProvider"`
	CNI                      cni               `json:"cni"`
	CalicoNetwork            network           `json:"calicoNetwork"`
	ControlPlaneNodeSelector map[string]string `json:"controlPlaneNodeSelector"`
	ControlPlaneReplicas     *int32            `json:"controlPlaneReplicas"`
	NodeMetricsPort          *uint16           `json:"nodeMetricsPort"`
	NodeUpdateStrategy       struct {
		Type          string `json:"type"`
		RollingUpdate struct {
			MaxUnavailable any `json:"maxUnavailable"`
			MaxSurge       any `json:"maxSurge"`
		} `json:"rollingUpdate"`
	} `json:"nodeUpdateStrategy"`
}

type cni struct {
	Type string `json:"type"`
	IPAM struct {
		Type string `json:"type"`
	} `json:"ipam"`
	BinDir  string `json:"binDir"`
	ConfDir string `json:"confDir"`
}

type network struct {
	LinuxDataplane             string         `json:"linuxDataplane"`
	BGP                        string         `json:"bgp"`
	ClusterRoutingMode         string         `json:"clusterRoutingMode"`
	IPPools                    []pool         `json:"ipPools"` // nil: the operator's default pool; empty: none
	MTU                        int32          `json:"mtu"`
	NodeAddressAutodetectionV4 *autodetection `json:"nodeAddressAutodetectionV4"`
	NodeAddressAutodetectionV6 *autodetection `json:"nodeAddressAutodetectionV6"`
	ContainerIPForwarding      string         `json:"containerIPForwarding"`
}

type pool struct {
	Name                  string   `json:"name"`
	CIDR                  string   `json:"cidr"`
	Encapsulation         string   `json:"encapsulation"`
	NATOutgoing           string   `json:"natOutgoing"`
	NodeSelector          string   `json:"nodeSelector"`
	BlockSize             int32    `json:"blockSize"`
	DisableBGPExport      bool     `json:"disableBGPExport"`
	DisableNewAllocations bool     `json:"disableNewAllocations"`
	AllowedUses           []string `json:"allowedUses"`
	AssignmentMode        string   `json:"assignmentMode"`
}

type autodetection struct {
	FirstFound    bool     `json:"firstFound"`
	Kubernetes    string   `json:"kubernetes"`
	Interface     string   `json:"interface"`
	SkipInterface string   `json:"skipInterface"`
	CanReach      string   `json:"canReach"`
	CIDRs         []string `json:"cidrs"`
}

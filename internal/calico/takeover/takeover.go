// Package takeover has the names and formats that causewayctl, the agents and the controller share during the takeover
// of a Calico cluster.
//
// causewayctl writes the State and each Node's Label. Each agent writes its NodeStatus.
package takeover

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// ConfigMap is the object in Causeway's namespace that holds the State as JSON, under StateKey.
const (
	ConfigMap = "causeway-takeover"
	StateKey  = "takeover.json"
)

// Stage is the progress of the whole cluster.
type Stage string

// The stages, in order.
const (
	// Open: Calico and Causeway share the objects of crd.projectcalico.org, and nodes can be taken and reverted.
	Open Stage = "Open"
	// Finishing: Calico's workloads are being removed and its objects copied. No node can be reverted.
	Finishing Stage = "Finishing"
	// Finished: the agents and the controller use Causeway's CRDs.
	Finished Stage = "Finished"
)

// State describes a takeover.
type State struct {
	Stage  Stage  `json:"stage"`
	Calico Calico `json:"calico"`
}

// ParseState decodes the data of the ConfigMap.
func ParseState(data map[string]string) (State, error) {
	var s State
	err := json.Unmarshal([]byte(data[StateKey]), &s)
	if err == nil && s.Stage != Open && s.Stage != Finishing && s.Stage != Finished {
		err = fmt.Errorf("unknown stage %q", s.Stage)
	}
	if err != nil {
		return State{}, fmt.Errorf("ConfigMap %s, key %s: %w; restore it with `kubectl causeway takeover start`", ConfigMap, StateKey, err)
	}
	return s, nil
}

// Data returns the data of the ConfigMap.
func (s State) Data() map[string]string {
	text, _ := json.MarshalIndent(s, "", "  ") // cannot fail: all fields are strings or numbers
	return map[string]string{StateKey: string(text)}
}

// Installer is the tool that installed Calico.
type Installer string

// The installers.
const (
	Manifest  Installer = "manifest"
	Operator  Installer = "operator"
	Kubespray Installer = "Kubespray"
	RKE2      Installer = "RKE2"
	KOps      Installer = "kOps"
)

// HasOperator reports whether the Tigera operator owns calico-node, and reverts edits of its DaemonSet.
func (i Installer) HasOperator() bool { return i == Operator || i == RKE2 }

// Calico describes the installation that is taken over.
type Calico struct {
	Installer Installer `json:"installer"`
	Version   string    `json:"version"`   // such as v3.28.5
	Namespace string    `json:"namespace"` // of the DaemonSet
	DaemonSet string    `json:"daemonSet"`
	// Env has the resolved variables of the container calico-node. It has no values from Secrets or from the pod's fields.
	Env map[string]string `json:"env,omitempty"`
	// NoBGP is set if calico-node runs no BIRD.
	NoBGP bool `json:"noBGP,omitempty"`
	// HealthAddress is the HOST:PORT of Felix's health server. It is empty if the server is disabled.
	HealthAddress string `json:"healthAddress,omitempty"`
	CNI           CNI    `json:"cni"`
}

// CNI describes Calico's CNI plugin.
type CNI struct {
	Network string `json:"network"` // the name in the network configuration, and the prefix of IPAM handles
	BinDir  string `json:"binDir"`  // on the host
	ConfDir string `json:"confDir"` // on the host
	MTU     int    `json:"mtu,omitempty"`
	// IPForwarding is container_settings.allow_ip_forwarding.
	IPForwarding bool `json:"ipForwarding,omitempty"`
	// MultusFile is the name of Calico's file in ConfDir if the cluster runs Multus, and otherwise empty.
	MultusFile string `json:"multusFile,omitempty"`
}

// AtLeast reports whether Calico's version is 3.minor or newer. An unknown version is older than all.
func (c Calico) AtLeast(minor int) bool {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(c.Version, "v"), "3.")
	rest, _, _ = strings.Cut(rest, ".")
	n, err := strconv.Atoi(rest)
	return ok && err == nil && n >= minor
}

// CopyManager is the field manager with which `takeover finish` writes its copies of Calico's objects.
const CopyManager = "causeway-takeover"

// CopierName is the name and the field manager of the copier of crd.projectcalico.org/v1.
const CopierName = "causeway-controller-v1"

const (
	// CopyRecordAnnotation links an object of projectcalico.org/v3 to its original in crd.projectcalico.org/v1.
	CopyRecordAnnotation = "causeway-net.github.io/calico-v1-record"
	// CopyBackupAnnotation marks such a copy in the backup of `uninstall`. Applying the backup then restores a copy, and
	// does not count as a file of projectcalico.org/v3.
	CopyBackupAnnotation = "causeway-net.github.io/calico-v1-backup"
)

// TrialLabel marks the CRDs that `takeover finish` creates for a dry run of its copies. They hold no objects.
const TrialLabel = "causeway-net.github.io/takeover-trial"

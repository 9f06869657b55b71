package metallb

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/model"
)

// Group is MetalLB's API group.
const Group = "metallb.io"

// Object is one of MetalLB's objects.
type Object struct {
	Key    model.Object
	Source string // becomes model.Problem.Source
	Labels map[string]string
	Spec   any // a result of NewSpec
}

// NewSpec returns a pointer to an empty spec of the kind, or nil for a kind that Convert does not read.
// The specs have all fields of v1beta1 and v1beta2, so a caller can reject any other field.
func NewSpec(kind string) any {
	switch kind {
	case "IPAddressPool":
		return &poolSpec{}
	case "BGPPeer":
		return &peerSpec{}
	case "BGPAdvertisement":
		return &advertisementSpec{}
	case "L2Advertisement":
		return &layer2Spec{}
	case "Community":
		return &communitySpec{}
	case "BFDProfile":
		return &bfdSpec{}
	}
	return nil
}

// selectors match an object if one of them does.
type selectors = []metav1.LabelSelector

type poolSpec struct {
	Addresses         []string `json:"addresses"`
	AutoAssign        *bool    `json:"autoAssign"`
	AvoidBuggyIPs     bool     `json:"avoidBuggyIPs"`
	ServiceAllocation struct {
		Priority           int       `json:"priority"`
		Namespaces         []string  `json:"namespaces"`
		NamespaceSelectors selectors `json:"namespaceSelectors"`
		ServiceSelectors   selectors `json:"serviceSelectors"`
	} `json:"serviceAllocation"`
}

type peerSpec struct {
	MyASN          uint32          `json:"myASN"`
	LocalASN       uint32          `json:"localASN"`
	PeerASN        uint32          `json:"peerASN"`
	DynamicASN     string          `json:"dynamicASN"`
	PeerAddress    string          `json:"peerAddress"`
	PeerPort       uint16          `json:"peerPort"`
	Interface      string          `json:"interface"`
	SourceAddress  string          `json:"sourceAddress"`
	HoldTime       metav1.Duration `json:"holdTime"`
	KeepaliveTime  metav1.Duration `json:"keepaliveTime"`
	ConnectTime    metav1.Duration `json:"connectTime"`
	RouterID       string          `json:"routerID"`
	NodeSelectors  selectors       `json:"nodeSelectors"`
	Password       string          `json:"password"`
	PasswordSecret struct {
		Name      string `json:"name"`
		Namespace string `json:"namespace"`
	} `json:"passwordSecret"`
	BFDProfile             string `json:"bfdProfile"`
	EBGPMultiHop           bool   `json:"ebgpMultiHop"`
	VRF                    string `json:"vrf"`
	DualStackAddressFamily bool   `json:"dualStackAddressFamily"`
	// Causeway always offers graceful restart, and a session with a global address carries one family.
	EnableGracefulRestart bool `json:"enableGracefulRestart"`
	DisableMP             bool `json:"disableMP"`
}

type advertisementSpec struct {
	IPAddressPools         []string  `json:"ipAddressPools"`
	IPAddressPoolSelectors selectors `json:"ipAddressPoolSelectors"`
	NodeSelectors          selectors `json:"nodeSelectors"`
	ServiceSelectors       selectors `json:"serviceSelectors"`
	Peers                  []string  `json:"peers"`
	AggregationLength      uint8     `json:"aggregationLength"`
	AggregationLengthV6    uint8     `json:"aggregationLengthV6"`
	LocalPref              uint32    `json:"localPref"`
	Communities            []string  `json:"communities"`
}

type layer2Spec struct {
	IPAddressPools         []string  `json:"ipAddressPools"`
	IPAddressPoolSelectors selectors `json:"ipAddressPoolSelectors"`
	NodeSelectors          any       `json:"nodeSelectors"`
	PreferredNodeSelectors any       `json:"preferredNodeSelectors"`
	ServiceSelectors       any       `json:"serviceSelectors"`
	Interfaces             any       `json:"interfaces"`
}

type communitySpec struct {
	Communities []struct {
		Name  string `json:"name"`
		Value string `json:"value"`
	} `json:"communities"`
}

// bfdSpec has intervals in milliseconds.
type bfdSpec struct {
	ReceiveInterval  uint32 `json:"receiveInterval"`
	TransmitInterval uint32 `json:"transmitInterval"`
	DetectMultiplier uint8  `json:"detectMultiplier"`
	EchoInterval     uint32 `json:"echoInterval"`
	EchoMode         bool   `json:"echoMode"`
	PassiveMode      bool   `json:"passiveMode"`
	MinimumTTL       uint8  `json:"minimumTtl"`
}

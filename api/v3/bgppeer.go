package v3

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BGPPeer is a BGP neighbor of some or all nodes.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Node Selector",type=string,JSONPath=`.spec.nodeSelector`
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.spec.node`
// +kubebuilder:printcolumn:name="Local ASN",type=string,JSONPath=`.spec.localASNumber`
// +kubebuilder:printcolumn:name="Peer Selector",type=string,JSONPath=`.spec.peerSelector`
// +kubebuilder:printcolumn:name="Peer IP",type=string,JSONPath=`.spec.peerIP`
// +kubebuilder:printcolumn:name="Peer ASN",type=string,JSONPath=`.spec.asNumber`
type BGPPeer struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +required
	Spec BGPPeerSpec `json:"spec,omitempty"`
}

// BGPPeerList is a list of BGPPeers.
//
// +kubebuilder:object:root=true
type BGPPeerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []BGPPeer `json:"items"`
}

// SourceAddress specifies which local address a session starts from.
//
// +kubebuilder:validation:Enum=UseNodeIP;None
type SourceAddress string

// The values of .spec.sourceAddress.
const (
	SourceAddressUseNodeIP SourceAddress = "UseNodeIP"
	SourceAddressNone      SourceAddress = "None"
)

// NextHopMode specifies which next hop is sent to the peer.
//
// +kubebuilder:validation:Enum=Auto;Self;Keep
type NextHopMode string

// The values of .spec.nextHopMode.
const (
	NextHopModeAuto NextHopMode = "Auto"
	NextHopModeSelf NextHopMode = "Self"
	NextHopModeKeep NextHopMode = "Keep"
)

// ReversePeering specifies whether the selected nodes also get the reverse peering.
// +kubebuilder:validation:Enum=Auto;Manual
type ReversePeering string

// The values of .spec.reversePeering.
const (
	ReversePeeringAuto   ReversePeering = "Auto"
	ReversePeeringManual ReversePeering = "Manual"
)

// GatewayFamilies specifies the address families of the default routes whose gateways are peers.
// +kubebuilder:validation:Enum=IPv4;IPv6;DualStack
type GatewayFamilies string

// The values of .spec.peerDefaultGateway.
const (
	GatewayFamiliesIPv4      GatewayFamilies = "IPv4"
	GatewayFamiliesIPv6      GatewayFamilies = "IPv6"
	GatewayFamiliesDualStack GatewayFamilies = "DualStack"
)

// BGPPeerSpec is the desired state of a BGPPeer.
//
// +kubebuilder:validation:XValidation:rule="!(has(self.node) && size(self.node) > 0) || !(has(self.nodeSelector) && size(self.nodeSelector) > 0)",message="node and nodeSelector are both set; remove one of them"
// +kubebuilder:validation:XValidation:rule="(has(self.peerIP) && size(self.peerIP) > 0) || (has(self.peerSelector) && size(self.peerSelector) > 0) || (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0) || has(self.peerInterface) || has(self.peerDefaultGateway)",message="peerIP is missing; set it to the peer's address, or set peerDefaultGateway, peerInterface or peerSelector"
// +kubebuilder:validation:XValidation:rule="!((has(self.peerIP) && size(self.peerIP) > 0) && (has(self.peerSelector) && size(self.peerSelector) > 0) || (has(self.peerIP) && size(self.peerIP) > 0) && (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0) || (has(self.peerSelector) && size(self.peerSelector) > 0) && (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0))",message="only one of peerIP, peerSelector and localWorkloadSelector can be set"
// +kubebuilder:validation:XValidation:rule="!has(self.peerInterface) || !(has(self.peerIP) && size(self.peerIP) > 0) && !(has(self.peerSelector) && size(self.peerSelector) > 0) && !(has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0)",message="peerInterface is set together with peerIP, peerSelector or localWorkloadSelector; set only one of them"
// +kubebuilder:validation:XValidation:rule="!((has(self.peerIP) && size(self.peerIP) > 0) || (has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0)) || has(self.asNumber) && self.asNumber != 0",message="asNumber is missing; must be the AS number of the peer, 1 to 4294967295"
// +kubebuilder:validation:XValidation:rule="!(has(self.peerSelector) && size(self.peerSelector) > 0) || !has(self.asNumber) || self.asNumber == 0",message="asNumber is set together with peerSelector; remove it, nodes have their own AS numbers"
// +kubebuilder:validation:XValidation:rule="!(has(self.peerIP) && size(self.peerIP) > 0) || isIP(self.peerIP.split('%')[0]) || self.peerIP.matches('^::(ffff|FFFF):[0-9.]+$') || (self.peerIP.matches('^[0-9.]+:[0-9]{1,5}$') && isIP(self.peerIP.split(':')[0]) && int(self.peerIP.split(':')[1]) >= 1 && int(self.peerIP.split(':')[1]) <= 65535 || self.peerIP.matches('^[[][0-9a-fA-F:.]+(%[^]]+)?[]]:[0-9]{1,5}$') && isIP(self.peerIP.split(']')[0].substring(1).split('%')[0]) && int(self.peerIP.split(']:')[1]) >= 1 && int(self.peerIP.split(']:')[1]) <= 65535)",message="peerIP must be an address with an optional port from 1 to 65535, as in 192.0.2.1, 192.0.2.1:179, 2001:db8::1 or [2001:db8::1]:179"
// +kubebuilder:validation:XValidation:rule="!(has(self.peerIP) && isIP(self.peerIP)) || !ip(self.peerIP).isUnspecified() && !(ip(self.peerIP).isLinkLocalUnicast() && ip(self.peerIP).family() == 6)",message="peerIP is not a valid peer address: a link-local address must name its interface, as in fe80::1%eth0"
// +kubebuilder:validation:XValidation:rule="!(has(self.reachableBy) && size(self.reachableBy) > 0) || (has(self.peerIP) && size(self.peerIP) > 0)",message="reachableBy is set without peerIP; remove it"
// +kubebuilder:validation:XValidation:rule="!(has(self.reachableBy) && size(self.reachableBy) > 0) || isIP(self.reachableBy) && (!(has(self.peerIP) && size(self.peerIP) > 0) || (ip(self.reachableBy).family() == 6) == (self.peerIP.matches('^[[]|^[^.:]*:[^:]*:')))",message="reachableBy must be the address of the gateway to the peer, of the same family as peerIP"
// +kubebuilder:validation:XValidation:rule="!(has(self.keepOriginalNextHop) && self.keepOriginalNextHop && has(self.nextHopMode))",message="keepOriginalNextHop and nextHopMode are both set; remove keepOriginalNextHop"
// +kubebuilder:validation:XValidation:rule="!has(self.peerDefaultGateway) || !has(self.peerInterface) && !(has(self.peerIP) && size(self.peerIP) > 0) && !(has(self.peerSelector) && size(self.peerSelector) > 0) && !(has(self.localWorkloadSelector) && size(self.localWorkloadSelector) > 0)",message="peerDefaultGateway is set together with peerIP, peerInterface, peerSelector or localWorkloadSelector; set only one of them"
type BGPPeerSpec struct {
	// Node is the name of the node that has this peer. It cannot be combined with NodeSelector. If both are empty, all
	// nodes have the peer.
	// +kubebuilder:validation:MaxLength=253
	Node string `json:"node,omitempty"`
	// NodeSelector selects the nodes that have this peer.
	// +kubebuilder:validation:MaxLength=1024
	NodeSelector string `json:"nodeSelector,omitempty"`
	// PeerIP is the address of the peer, "1.2.3.4", "1.2.3.4:179", "fd00::1" or
	// "[fd00::1]:179"; excludes PeerSelector.
	//
	// +kubebuilder:validation:MaxLength=64
	PeerIP string `json:"peerIP,omitempty"`
	// PeerInterface is the interface on which the node discovers a router (BGP unnumbered), by its router
	// advertisements or in the neighbour table. It cannot be combined with PeerIP or PeerSelector. Calico does not have
	// this field.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=15
	// +kubebuilder:validation:Pattern=`^[^/%:\s]+$`
	PeerInterface string `json:"peerInterface,omitempty"`
	// PeerDefaultGateway peers each node with the gateways of its IPv4 or IPv6 default route. DualStack means each family
	// in which the node has an address. It cannot be combined with PeerIP, PeerInterface or PeerSelector. Calico does not
	// have this field.
	PeerDefaultGateway GatewayFamilies `json:"peerDefaultGateway,omitempty"`
	// ASNumber is the AS number of the peer, from 1 to 4294967295 (RFC 6793). It is required with PeerIP. With
	// PeerInterface or PeerDefaultGateway it is optional; the router may then be in any AS except the node's.
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	ASNumber uint32 `json:"asNumber,omitempty"`
	// LocalASNumber to use in this session; unset or 0 means the node's.
	//
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	LocalASNumber *uint32 `json:"localASNumber,omitempty"`
	// PeerSelector selects the nodes to peer with.
	//
	// +kubebuilder:validation:MaxLength=1024
	PeerSelector string `json:"peerSelector,omitempty"`
	// KeepOriginalNextHop advertises routes with their next hop unchanged.
	KeepOriginalNextHop bool `json:"keepOriginalNextHop,omitempty"`
	// NextHopMode specifies which next hop is sent; excludes KeepOriginalNextHop.
	NextHopMode *NextHopMode `json:"nextHopMode,omitempty"`
	// Password of the session (TCP MD5, RFC 2385).
	Password *BGPPassword `json:"password,omitempty"`
	// SourceAddress selects the local address of the session; default UseNodeIP.
	SourceAddress SourceAddress `json:"sourceAddress,omitempty"`
	// MaxRestartTime is the graceful restart time (RFC 4724), from 1s to 4095s. It is rounded to seconds.
	//
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('4095s')",message="must be from 1s to 4095s"
	MaxRestartTime *metav1.Duration `json:"maxRestartTime,omitempty"`
	// KeepaliveTime between two KEEPALIVE messages (RFC 4271), from 1s to 21845s. It is rounded to seconds.
	//
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('21845s')",message="must be from 1s to 21845s"
	KeepaliveTime *metav1.Duration `json:"keepaliveTime,omitempty"`
	// NumAllowedLocalASNumbers is how many times the local AS number may occur in the AS path of an accepted route.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=255
	NumAllowedLocalASNumbers *int32 `json:"numAllowedLocalASNumbers,omitempty"`
	// TTLSecurity is the number of hops to the peer (RFC 5082); 0 means off.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=255
	TTLSecurity *int `json:"ttlSecurity,omitempty"`
	// ReachableBy is the gateway to the peer.
	//
	// +kubebuilder:validation:MaxLength=64
	ReachableBy string `json:"reachableBy,omitempty"`
	// FailureDetectionMode enables BFD for a directly connected peer. This field exists in Calico Enterprise, but not
	// in Calico.
	FailureDetectionMode *FailureDetectionMode `json:"failureDetectionMode,omitempty"`
	// Filters are the BGPFilters of the session, in order.
	//
	// +listType=atomic
	Filters []string `json:"filters,omitempty"`
	// LocalWorkloadSelector selects local workloads to peer with.
	//
	// +kubebuilder:validation:MaxLength=1024
	LocalWorkloadSelector string `json:"localWorkloadSelector,omitempty"`
	// ReversePeering Auto also configures the reverse peering on the nodes that PeerSelector selects.
	ReversePeering *ReversePeering `json:"reversePeering,omitempty"`
}

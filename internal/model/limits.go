package model

// Limits are the QoS limits on the traffic that a workload receives (Ingress) and sends (Egress). The type is
// comparable.
type Limits struct {
	Ingress Limit `json:"ingress,omitzero"`
	Egress  Limit `json:"egress,omitzero"`
	DSCP    DSCP  `json:"dscp,omitzero"`
}

// DSCP is the code point (RFC 2474) of the packets that an endpoint sends to addresses outside all pools.
type DSCP struct {
	Set   bool  `json:"set"` // otherwise the packets keep their own code point
	Value uint8 `json:"value"`
}

// Limit holds the limits of one direction. A zero field means no limit.
type Limit struct {
	Rate     uint64 `json:"rate,omitempty"`     // bits per second
	Burst    uint64 `json:"burst,omitempty"`    // burst size in bits; set if Rate is set
	Peak     uint64 `json:"peak,omitempty"`     // bits per second during a burst; greater than Rate
	MinBurst uint32 `json:"minBurst,omitempty"` // burst size in bytes at the peak rate; 0 means one packet
	// Packets is the rate in packets per second. PacketBurst is its burst size, and is set if Packets is set.
	Packets     uint32 `json:"packets,omitempty"`
	PacketBurst uint32 `json:"packetBurst,omitempty"`
	Connections uint32 `json:"connections,omitempty"` // concurrent connections
}

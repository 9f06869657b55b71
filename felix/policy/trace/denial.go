package trace

// Denial is a packet that policy has dropped.
type Denial struct {
	Packet
	Length int // bytes, with the IP header
	// Attempt is equal in retransmissions. It is the sequence number of a TCP SYN, or the identifier of an ICMP message.
	Attempt uint32
	// Midstream is set for a TCP packet that opens no connection.
	Midstream bool
}

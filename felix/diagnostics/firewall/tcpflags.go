package firewall

import (
	"encoding/json"
	"strings"

	"golang.org/x/sys/unix"
)

// TCPFlags are the control bits of a TCP header (RFC 9293, section 3.1).
type TCPFlags uint8

// The flags that iptables names.
const (
	FIN TCPFlags = 1 << iota
	SYN
	RST
	PSH
	ACK
	URG
)

var tcpFlagNames = map[string]TCPFlags{"FIN": FIN, "SYN": SYN, "RST": RST, "PSH": PSH, "ACK": ACK, "URG": URG}

// tcpFlagsMatch is the argument of the statement "tcp flags".
type tcpFlagsMatch struct {
	Mask, Value TCPFlags
	Not         bool
}

// parseTCPFlags parses an argument of --tcp-flags. iptables-save prints a list of names, or NONE.
func parseTCPFlags(list string) (flags TCPFlags) {
	for name := range strings.SplitSeq(list, ",") {
		flags |= tcpFlagNames[name]
	}
	return flags
}

// compareTCPFlags adds a comparison of the flags. An empty mask selects all.
func (d *decoder) compareTCPFlags(mask []byte, op uint32, value []byte) {
	if len(value) != 1 || op != unix.NFT_CMP_EQ && op != unix.NFT_CMP_NEQ {
		d.add("unknown match", nil)
		return
	}
	m := tcpFlagsMatch{Mask: 0xff, Value: TCPFlags(value[0]), Not: op == unix.NFT_CMP_NEQ}
	if len(mask) > 0 {
		m.Mask = TCPFlags(mask[0])
	}
	d.add("tcp flags", m)
}

func (w *walk) matchTCPFlags(arg json.RawMessage) truth {
	var m tcpFlagsMatch
	if w.rules.TCPFlags == 0 || json.Unmarshal(arg, &m) != nil {
		return unsure
	}
	same := w.rules.TCPFlags&m.Mask == m.Value
	return truthOf(same != m.Not)
}

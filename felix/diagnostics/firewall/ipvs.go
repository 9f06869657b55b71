package firewall

import (
	"encoding/hex"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// IPVSBackends returns the IPVS real servers for the packet's destination, as kube-proxy programs them in IPVS mode.
func IPVSBackends(p trace.Packet) []netip.AddrPort {
	servers, _ := ipvsService(p)
	return servers
}

// ipvsService is like IPVSBackends, and also reports whether the destination is a virtual service.
func ipvsService(p trace.Packet) (servers []netip.AddrPort, virtual bool) {
	text, err := os.ReadFile("/proc/thread-self/net/ip_vs")
	if err != nil {
		return nil, false // the ip_vs module is not loaded
	}
	return parseIPVS(string(text), p)
}

// parseIPVS returns the real servers for p from /proc/net/ip_vs, which lists each service followed by its servers
// (ip_vs_info_seq_show, net/netfilter/ipvs/ip_vs_ctl.c).
func parseIPVS(text string, p trace.Packet) (out []netip.AddrPort, virtual bool) {
	protocol := map[uint8]string{model.ProtocolTCP: "TCP", model.ProtocolUDP: "UDP", model.ProtocolSCTP: "SCTP"}[p.Protocol]
	matched := false
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 {
			continue
		}
		at := ipvsAddress(f[1])
		if f[0] != "->" {
			matched = f[0] == protocol && at == netip.AddrPortFrom(p.Dst, p.DstPort)
			virtual = virtual || matched
		} else if draining := len(f) > 3 && f[3] == "0"; matched && at.IsValid() && !draining { // weight 0
			out = append(out, at)
		}
	}
	return out, virtual
}

// ipvsAddress parses "0A600001:0050" and "[fd96:0000:…:0001]:0050".
func ipvsAddress(s string) netip.AddrPort {
	colon := strings.LastIndexByte(s, ':')
	if colon < 0 {
		return netip.AddrPort{}
	}
	port, err := strconv.ParseUint(s[colon+1:], 16, 16)
	if err != nil {
		return netip.AddrPort{}
	}
	var a netip.Addr
	if b, err := hex.DecodeString(s[:colon]); err == nil {
		a, _ = netip.AddrFromSlice(b)
	} else {
		a, _ = netip.ParseAddr(strings.Trim(s[:colon], "[]"))
	}
	return netip.AddrPortFrom(a, uint16(port))
}

package firewall

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// setLookup is a lookup in a named set or verdict map of kube-proxy's nftables table.
type setLookup struct {
	Family nft.Family
	Set    string
	Fields []string // of the key; see setKey
	Not    bool
}

// namedLookup decodes a lookup expression as a setLookup. It returns false for any other lookup.
func (d *decoder) namedLookup(a nft.Attrs) bool {
	l := setLookup{Family: d.family, Set: a.Text(unix.NFTA_LOOKUP_SET), Not: a.U32(unix.NFTA_LOOKUP_FLAGS)&unix.NFT_LOOKUP_F_INV != 0}
	if !d.proxy || a.U32(unix.NFTA_LOOKUP_DREG) != unix.NFT_REG_VERDICT {
		return false
	}
	set, _ := d.anonymous(l.Set)
	if set.KeyLen == 0 || set.Flags&(unix.NFT_SET_ANONYMOUS|unix.NFT_SET_INTERVAL) != 0 {
		return false
	}
	first := register(a.U32(unix.NFTA_LOOKUP_SREG))
	for words := 0; 4*words < set.KeyLen; {
		o := d.registers[first+uint32(words)]
		if o.field == "" || o.mask != nil {
			return false
		}
		l.Fields, words = append(l.Fields, o.field), words+(o.size+3)/4
	}
	d.add("lookup", l)
	return true
}

// setKey returns the packet's key. In a concatenation each field fills whole 32-bit registers.
func setKey(p *trace.Packet, fields []string) (key []byte) {
	for _, f := range fields {
		key = append(key, map[string][]byte{
			"saddr": p.Src.AsSlice(), "daddr": p.Dst.AsSlice(), "l4proto": {p.Protocol},
			"sport": {byte(p.SrcPort >> 8), byte(p.SrcPort)}, "dport": {byte(p.DstPort >> 8), byte(p.DstPort)},
		}[f]...)
		for len(fields) > 1 && len(key)%4 != 0 {
			key = append(key, 0)
		}
	}
	return key
}

// lookup evaluates a setLookup in the kernel. For a verdict map it also returns the element's verdict statement.
func (w *walk) lookup(c *chain, arg json.RawMessage) (name string, target json.RawMessage, sure truth) {
	var (
		l setLookup
		e *nft.Element
	)
	if json.Unmarshal(arg, &l) != nil || nft.With(func(conn *nft.Conn) (err error) {
		e, err = conn.Lookup(nft.Table{Family: l.Family, Name: c.Table}, l.Set, setKey(w.pkt, l.Fields))
		return err
	}) != nil {
		return "jump", nil, unsure // a chain that cannot be read
	}
	if e == nil || e.Verdict == nil {
		return "", nil, truthOf((e != nil) != l.Not)
	}
	name, to := verdictStatement(e.Verdict)
	target, _ = json.Marshal(to) // holds only a string
	return name, target, yes
}

// ipset evaluates the iptables match --match-set for the sets of kube-proxy's IPVS mode.
func (w *walk) ipset(arg json.RawMessage) truth {
	var m struct {
		Set, Flags string
		Not        bool
	}
	if json.Unmarshal(arg, &m) != nil || !strings.HasPrefix(m.Set, "KUBE-") || w.pkt.Dst.IsUnspecified() || w.pkt.Src.IsUnspecified() {
		return unsure
	}
	t := inIPSet(m.Set, w.pkt, strings.Split(m.Flags, ","))
	if m.Not {
		return yes - t
	}
	return t
}

// inIPSet tests a packet against an ipset. flags has src or dst for each dimension.
func inIPSet(set string, p *trace.Packet, flags []string) truth {
	header, err := ipsetRequest(nl.IPSET_CMD_HEADER, 0, set).Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil || len(header) != 1 || len(header[0]) < nl.SizeofNfgenmsg {
		return unsure
	}
	member := ipsetMember(p, nft.Parse(header[0][nl.SizeofNfgenmsg:]).Text(nl.IPSET_ATTR_TYPENAME), flags)
	if member == nil {
		return unsure
	}
	test := ipsetRequest(nl.IPSET_CMD_TEST, unix.NLM_F_ACK, set)
	test.AddRawData(member)
	if _, err = test.Execute(unix.NETLINK_NETFILTER, 0); err != nil && !errors.Is(err, unix.Errno(nl.IPSET_ERR_EXIST)) {
		return unsure
	}
	return truthOf(err == nil)
}

func ipsetRequest(command, flags int, set string) *nl.NetlinkRequest {
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_IPSET<<8|command, flags)
	req.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_INET})
	req.AddData(nl.NewRtAttr(nl.IPSET_ATTR_PROTOCOL, nl.Uint8Attr(nl.IPSET_PROTOCOL)))
	req.AddData(nl.NewRtAttr(nl.IPSET_ATTR_SETNAME, nl.ZeroTerminated(set)))
	return req
}

// ipsetMember encodes the packet as a member of a set of a type such as hash:ip,port. flags has src or dst for each
// dimension. It returns nil for a type that kube-proxy does not use.
func ipsetMember(p *trace.Packet, typeName string, flags []string) []byte {
	method, kinds, _ := strings.Cut(typeName, ":")
	dimensions := strings.Split(kinds, ",")
	if len(flags) < len(dimensions) {
		return nil
	}
	var e nlmsg.Encoder
	data := e.BeginAttr(nl.IPSET_ATTR_DATA | nlmsg.Nested)
	for i, kind := range dimensions {
		addr, port := p.Dst, p.DstPort
		if flags[i] == "src" {
			addr, port = p.Src, p.SrcPort
		}
		switch kind {
		case "port":
			e.Big16(nl.IPSET_ATTR_PORT|nlmsg.NetOrder, port)
			if method == "hash" {
				e.Bytes(nl.IPSET_ATTR_PROTO, p.Protocol)
			}
		case "ip", "net":
			at := e.BeginAttr(map[bool]uint16{true: nl.IPSET_ATTR_IP, false: nl.IPSET_ATTR_IP2}[i == 0] | nlmsg.Nested)
			e.Bytes(map[bool]uint16{true: nl.IPSET_ATTR_IPADDR_IPV4, false: nl.IPSET_ATTR_IPADDR_IPV6}[addr.Is4()]|nlmsg.NetOrder, addr.AsSlice()...)
			e.EndAttr(at)
		default:
			return nil
		}
	}
	e.EndAttr(data)
	return e.Buf
}

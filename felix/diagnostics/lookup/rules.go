package lookup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Rule is a routing rule (ip-rule(8)).
type Rule struct {
	Priority int
	Table    int // 0 unless the action is a lookup
	From     netip.Prefix
	Mark     uint32

	to           netip.Prefix
	iif, oif     string
	mask         uint32
	tos, tosMask uint8
	protocol     uint8
	sport, dport portMatch
	uids         *[2]uint32
	// other is a selector that no flow of this package has a value for, such as tun_id.
	other    string
	invert   bool
	action   uint8 // unix.FR_ACT_*
	target   int   // of goto
	suppress int   // suppress_prefixlength, or -1
	own      bool  // Causeway added it
}

// portMatch is a range of ports, or one port with a mask. The zero value matches every port.
type portMatch struct{ first, last, mask uint16 }

func (m portMatch) matches(port uint16) bool {
	if m.mask != 0 {
		return (port^m.first)&m.mask == 0
	}
	return m.first == 0 || m.first <= port && port <= m.last
}

// Attributes of Linux 6.12 and later (linux/fib_rules.h), and the size of struct fib_rule_hdr.
const (
	fraDSCP          = 25
	fraFlowLabelMask = 27
	fraSportMask     = 28
	fraDportMask     = 29
	fraDSCPMask      = 30

	ruleHeaderSize = 12
)

// Rules returns the routing rules of an address's family in order. They are read once.
func (k *Kernel) Rules(of netip.Addr) ([]*Rule, error) {
	if rules, read := k.rules[family(of)]; read {
		return rules, nil
	}
	messages, err := nlmsg.RetryDump(func() ([][]byte, error) {
		req := nl.NewNetlinkRequest(unix.RTM_GETRULE, unix.NLM_F_DUMP)
		req.AddData(&nl.RtMsg{RtMsg: unix.RtMsg{Family: uint8(family(of))}})
		return req.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWRULE)
	})
	if err != nil && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) {
		return nil, fmt.Errorf("list routing rules: %w", err)
	}
	var rules []*Rule
	for _, m := range messages {
		if len(m) >= ruleHeaderSize {
			rules = append(rules, parseRule(m))
		}
	}
	if err != nil { // a kernel without policy routing
		for _, table := range []int{unix.RT_TABLE_LOCAL, unix.RT_TABLE_MAIN} {
			rules = append(rules, &Rule{Table: table, action: unix.FR_ACT_TO_TBL, suppress: -1, own: true})
		}
	}
	k.rules[family(of)] = rules
	return rules, nil
}

// parseRule decodes RTM_NEWRULE. The netlink package omits the action and several selectors.
func parseRule(message []byte) *Rule {
	head := nl.DeserializeRtMsg(message) // struct fib_rule_hdr has the same layout
	r := &Rule{action: head.Type, invert: head.Flags&unix.FIB_RULE_INVERT != 0, suppress: -1}
	if r.tos = head.Tos; r.tos != 0 {
		r.tosMask = map[bool]uint8{true: 0x1c, false: 0xfc}[head.Family == unix.AF_INET]
	}
	for kind, value := range nlmsg.Attributes(message[ruleHeaderSize:]) {
		b := append(slices.Clone(value), make([]byte, 8)...) // long enough for every number
		first, last := binary.NativeEndian.Uint16(b), binary.NativeEndian.Uint16(b[2:])
		switch kind {
		case unix.FRA_PRIORITY:
			r.Priority = int(hostOrder(b))
		case unix.FRA_TABLE:
			r.Table = int(hostOrder(b))
		case unix.FRA_SRC:
			r.From = netip.PrefixFrom(addr(value), int(head.Src_len))
		case unix.FRA_DST:
			r.to = netip.PrefixFrom(addr(value), int(head.Dst_len))
		case unix.FRA_IIFNAME:
			r.iif = unix.ByteSliceToString(b)
		case unix.FRA_OIFNAME:
			r.oif = unix.ByteSliceToString(b)
		case unix.FRA_FWMARK:
			r.Mark = hostOrder(b)
		case unix.FRA_FWMASK:
			r.mask = hostOrder(b)
		case fraDSCP:
			r.tos, r.tosMask = b[0]<<2, 0xfc
		case fraDSCPMask:
			r.tosMask = b[0] << 2
		case unix.FRA_IP_PROTO:
			r.protocol = b[0]
		case unix.FRA_SPORT_RANGE:
			r.sport.first, r.sport.last = first, last
		case unix.FRA_DPORT_RANGE:
			r.dport.first, r.dport.last = first, last
		case fraSportMask:
			r.sport.mask = first
		case fraDportMask:
			r.dport.mask = first
		case unix.FRA_UID_RANGE:
			r.uids = &[2]uint32{hostOrder(b), hostOrder(b[4:])}
		case unix.FRA_TUN_ID:
			r.other = "tun_id"
		case unix.FRA_L3MDEV:
			r.other = "l3mdev"
		case fraFlowLabelMask:
			r.other = "flowlabel"
		case unix.FRA_GOTO:
			r.target = int(hostOrder(b))
		case unix.FRA_SUPPRESS_PREFIXLEN:
			r.suppress = int(int32(hostOrder(b)))
		case unix.FRA_PROTOCOL:
			r.own = b[0] == route.DefaultProtocol
		}
	}
	if r.action != unix.FR_ACT_TO_TBL {
		r.Table = 0
	}
	return r
}

// Own reports whether Causeway added the rule.
func (r *Rule) Own() bool { return r.own }

// Foreign reports whether the rule is neither Causeway's nor one of the kernel's default rules.
func (r *Rule) Foreign() bool {
	table := map[int]int{0: unix.RT_TABLE_LOCAL, 32766: unix.RT_TABLE_MAIN, 32767: unix.RT_TABLE_DEFAULT}[r.Priority]
	if r.Table == unix.RT_TABLE_LOCAL { // some programs move this rule
		table = r.Table
	}
	return !r.own && *r != Rule{Priority: r.Priority, Table: table, action: unix.FR_ACT_TO_TBL, suppress: -1}
}

// TestsMark reports whether the rule has the selector fwmark.
func (r *Rule) TestsMark() bool { return r.mask != 0 }

// matches follows fib_rule_match in net/core/fib_rules.c. No flow is bound to an output interface.
func (r *Rule) matches(f Flow) bool {
	within := func(p netip.Prefix, a netip.Addr) bool { return !p.IsValid() || p.Contains(a) }
	all := within(r.From, f.From) && within(r.to, f.To) && (r.iif == "" || r.iif == f.In || r.iif == "lo" && f.In == "") && r.oif == "" &&
		(r.Mark^f.Mark)&r.mask == 0 && (r.tos^f.TOS)&r.tosMask == 0 && (r.protocol == 0 || r.protocol == f.Protocol) &&
		r.sport.matches(f.FromPort) && r.dport.matches(f.Port) && (r.uids == nil || r.uids[0] <= f.UID && f.UID <= r.uids[1]) && r.other == ""
	return all != r.invert
}

// matching yields the rules whose actions the kernel tries for a flow, in order. It follows goto and skips nop.
func matching(rules []*Rule, f Flow) iter.Seq[*Rule] {
	return func(yield func(*Rule) bool) {
		resume := 0
		for _, r := range rules {
			switch {
			case r.Priority < resume, !r.matches(f), r.action == unix.FR_ACT_NOP:
			case r.action == unix.FR_ACT_GOTO:
				if slices.ContainsFunc(rules, func(to *Rule) bool { return to.Priority == r.target }) {
					resume = r.target
				}
			case !yield(r):
				return
			}
		}
	}
}

// String returns the priority, and the rule in the syntax of ip-rule(8).
func (r *Rule) String() string {
	var words []string
	add := func(on bool, format string, args ...any) {
		if on {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(r.invert, "not")
	add(!r.From.IsValid(), "from all")
	add(r.From.IsValid(), "from %s", shortPrefix(r.From))
	add(r.to.IsValid(), "to %s", shortPrefix(r.to))
	add(r.tosMask != 0, "tos %#x", r.tos)
	add(r.mask == math.MaxUint32, "fwmark %#x", r.Mark)
	add(r.mask != math.MaxUint32 && r.mask != 0, "fwmark %#x/%#x", r.Mark, r.mask)
	add(r.iif != "", "iif %s", r.iif)
	add(r.oif != "", "oif %s", r.oif)
	if r.uids != nil {
		add(true, "uidrange %d-%d", r.uids[0], r.uids[1])
	}
	add(r.protocol != 0, "ipproto %d", r.protocol)
	add(r.sport.first != 0, "sport %s", r.sport)
	add(r.dport.first != 0, "dport %s", r.dport)
	add(r.other != "", "%s", r.other)
	add(r.Table != 0, "lookup %s", TableName(r.Table))
	add(r.suppress >= 0, "suppress_prefixlength %d", r.suppress)
	add(r.action == unix.FR_ACT_GOTO, "goto %d", r.target)
	add(rejections[r.action] != "", "%s", rejections[r.action])
	return fmt.Sprintf("ip rule %d (%s)", r.Priority, strings.Join(words, " "))
}

// rejections names the actions of rules and the types of routes that reject a packet. Both have the same numbers.
var rejections = map[uint8]string{unix.RTN_BLACKHOLE: "blackhole", unix.RTN_UNREACHABLE: "unreachable", unix.RTN_PROHIBIT: "prohibit"}

func (m portMatch) String() string {
	switch {
	case m.first != m.last:
		return fmt.Sprintf("%d-%d", m.first, m.last)
	case m.mask != 0 && m.mask != math.MaxUint16:
		return fmt.Sprintf("%#x/%#x", m.first, m.mask)
	}
	return fmt.Sprint(m.first)
}

func shortPrefix(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

// TableName returns a routing table's name for ip(8).
func TableName(table int) string {
	if name, ok := map[int]string{unix.RT_TABLE_LOCAL: "local", unix.RT_TABLE_MAIN: "main", unix.RT_TABLE_DEFAULT: "default"}[table]; ok {
		return name
	}
	return fmt.Sprint(table)
}

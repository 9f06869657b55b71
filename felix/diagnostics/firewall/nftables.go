package firewall

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

func newChain(c nft.Chain) *chain {
	out := &chain{Family: c.Table.Family.String(), Table: c.Table.Name, Name: c.Name, Type: c.Type, Hook: c.Hook, Prio: c.Priority}
	if c.Drop {
		out.Policy = "drop"
	}
	return out
}

// readNFTable adds the chains of an nftables table with their rules, and returns them. It does not read the elements of
// named sets, which may be many.
func (r *Rules) readNFTable(t nft.Table) (out []*chain, err error) {
	for range 5 {
		err = nft.With(func(conn *nft.Conn) (err error) {
			out, err = decodeTable(conn, t)
			return err
		})
		if !errors.Is(err, unix.ENOENT) { // a rule was deleted with its anonymous set meanwhile
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", t, err)
	}
	for _, c := range out {
		r.chains[c.sibling(c.Name)] = c
	}
	return out, nil
}

func decodeTable(conn *nft.Conn, t nft.Table) (out []*chain, err error) {
	all, err := conn.Chains(t.Family)
	if err != nil {
		return nil, err
	}
	byName := map[string]*chain{}
	for _, c := range all {
		if c.Table == t {
			byName[c.Name] = newChain(c)
			out = append(out, byName[c.Name])
		}
	}
	if len(out) == 0 {
		return nil, nil
	}
	sets, err := conn.Sets(t)
	if err != nil {
		return nil, err
	}
	return out, decodeRules(conn, t, "", sets, byName)
}

// decodeRules appends the rules of the named chain, or of all chains if the name is empty, to the chains in byName.
func decodeRules(conn *nft.Conn, t nft.Table, name string, sets map[string]nft.Set, byName map[string]*chain) error {
	var failed error
	anonymous := func(name string) (nft.Set, []nft.Element) {
		if sets[name].Flags&unix.NFT_SET_ANONYMOUS == 0 || failed != nil {
			return sets[name], nil
		}
		var elements []nft.Element
		elements, failed = conn.Elements(t, name)
		return sets[name], elements
	}
	err := conn.Rules(t, name, func(rule nft.Rule) {
		d := decoder{family: t.Family, anonymous: anonymous, registers: map[uint32]operand{}, proxy: t.Name == kubeProxyTable}
		for e := range rule.Exprs() {
			d.decode(e.Name, e.Attrs())
		}
		if c := byName[rule.Chain]; c != nil {
			c.rules = append(c.rules, d.out)
		}
	})
	return errors.Join(err, failed)
}

type object = map[string]any

// decoder converts the kernel's expressions of one rule to statements. An expression that it does not know becomes a
// statement that may or may not match.
type decoder struct {
	family    nft.Family // of the table, or as the rule requires it
	anonymous func(name string) (nft.Set, []nft.Element)
	registers map[uint32]operand
	out       []statement
	proxy     bool // the table is kube-proxy's, whose named sets are evaluated
}

// register returns the number of a 32-bit register. The older numbers 1 to 4 each name four of them.
func register(n uint32) uint32 {
	if n >= unix.NFT_REG_1 && n <= unix.NFT_REG_4 {
		return unix.NFT_REG32_00 + 4*(n-unix.NFT_REG_1)
	}
	return n
}

func (d *decoder) add(name string, arg any) { d.out = append(d.out, newStatement(name, arg)) }

func (d *decoder) decode(name string, a nft.Attrs) {
	get := func(attr uint16) operand { return d.registers[register(a.U32(attr))] }
	load := func(attr uint16, o operand) {
		if _, loads := a[attr]; loads {
			d.registers[register(a.U32(attr))] = o
		} else {
			d.add("mangle", nil)
		}
	}
	switch name {
	case "meta":
		if _, stores := a[unix.NFTA_META_SREG]; stores && a.U32(unix.NFTA_META_KEY) == unix.NFT_META_MARK {
			d.storeMark(packetMark, get(unix.NFTA_META_SREG))
			break
		}
		load(unix.NFTA_META_DREG, metaOperands[a.U32(unix.NFTA_META_KEY)])
	case "ct":
		if _, stores := a[unix.NFTA_CT_SREG]; stores && a.U32(unix.NFTA_CT_KEY) == unix.NFT_CT_MARK {
			d.storeMark(connMark, get(unix.NFTA_CT_SREG))
			break
		}
		load(unix.NFTA_CT_DREG, ctOperands[a.U32(unix.NFTA_CT_KEY)])
	case "payload":
		if _, stores := a[unix.NFTA_PAYLOAD_SREG]; stores && a.U32(unix.NFTA_PAYLOAD_BASE) == unix.NFT_PAYLOAD_NETWORK_HEADER && a.U32(unix.NFTA_PAYLOAD_OFFSET) < 2 {
			d.add("set tos", nil)
			break
		}
		load(unix.NFTA_PAYLOAD_DREG, payloadOperand(d.family, a))
	case "fib":
		load(unix.NFTA_FIB_DREG, fibOperand(a))
	case "numgen":
		load(unix.NFTA_NG_DREG, operand{left: object{"numgen": object{}}, size: 4, format: hostNumber})
	case "hash":
		load(unix.NFTA_HASH_DREG, operand{left: object{"jhash": object{}}, size: 4, format: hostNumber})
	case "bitwise":
		o := get(unix.NFTA_BITWISE_SREG)
		mask, xor := a.Data(unix.NFTA_BITWISE_MASK).Value, a.Data(unix.NFTA_BITWISE_XOR).Value
		if o.mark.of != 0 {
			load(unix.NFTA_BITWISE_DREG, o.mark.bitwise(mask, xor))
			break
		}
		if o.mask != nil || mask == nil || !zero(xor) {
			o = operand{}
		}
		o.mask = mask
		load(unix.NFTA_BITWISE_DREG, o)
	case "byteorder":
		load(unix.NFTA_BYTEORDER_DREG, operand{})
	case "immediate":
		if data := a.Data(unix.NFTA_IMMEDIATE_DATA); data.Verdict != nil {
			d.add(verdictStatement(data.Verdict))
		} else {
			load(unix.NFTA_IMMEDIATE_DREG, operand{constant: data.Value})
		}
	case "cmp":
		o, op, value := get(unix.NFTA_CMP_SREG), a.U32(unix.NFTA_CMP_OP), a.Data(unix.NFTA_CMP_DATA).Value
		if o.mark.of != 0 {
			d.compareMark(o.mark, op, value)
			break
		}
		if o.tcpFlags {
			d.compareTCPFlags(o.mask, op, value)
			break
		}
		if o.family && op == unix.NFT_CMP_EQ && len(value) == 1 {
			d.family = nft.Family(value[0])
		}
		right, negated := o.compared(op, value)
		d.match(o, right, negated)
	case "range":
		o := get(unix.NFTA_RANGE_SREG)
		d.match(o, o.between(a.Data(unix.NFTA_RANGE_FROM_DATA).Value, a.Data(unix.NFTA_RANGE_TO_DATA).Value), a.U32(unix.NFTA_RANGE_OP) == unix.NFT_RANGE_NEQ)
	case "lookup":
		if !d.namedLookup(a) {
			d.lookup(get(unix.NFTA_LOOKUP_SREG), a)
		}
	case "redir", "tproxy", "queue":
		d.add("jump", object{"target": ""}) // the packet leaves the rules, like in a chain that cannot be read
	case "nat":
		if a.U32(unix.NFTA_NAT_TYPE) != unix.NFT_NAT_DNAT {
			d.add("snat", nil)
			break
		}
		d.add("dnat", natDestination(get(unix.NFTA_NAT_REG_ADDR_MIN), get(unix.NFTA_NAT_REG_PROTO_MIN), nft.Family(a.U32(unix.NFTA_NAT_FAMILY))))
	case "counter", "log", "notrack", "reject":
		d.add(name, nil)
	default:
		if d.proxy && (name == "dynset" || name == "objref") { // session affinity and counters
			break
		}
		clear(d.registers) // it may have written to any of them
		d.add("expression "+name, nil)
	}
}

// match adds a comparison. A nil right side is unknown.
func (d *decoder) match(o operand, right any, negated bool) {
	if o.left == nil || right == nil {
		d.add("unknown match", nil)
		return
	}
	d.add("match", object{"op": map[bool]string{false: "==", true: "!="}[negated], "left": o.left, "right": right})
}

var verdictNames = map[int32]string{nft.Accept: "accept", nft.Drop: "drop", unix.NFT_RETURN: "return", unix.NFT_JUMP: "jump", unix.NFT_GOTO: "goto"}

func verdictStatement(v *nft.Verdict) (name string, arg any) {
	if name = verdictNames[v.Code]; name == "" {
		return "continue", nil
	}
	return name, object{"target": v.Chain}
}

// lookup decodes a lookup in a set, a verdict map or a map of values.
func (d *decoder) lookup(key operand, a nft.Attrs) {
	set, elements := d.anonymous(a.Text(unix.NFTA_LOOKUP_SET))
	_, isMap := a[unix.NFTA_LOOKUP_DREG]
	if to := a.U32(unix.NFTA_LOOKUP_DREG); to != unix.NFT_REG_VERDICT {
		clear(d.registers) // the value may fill several
		d.registers[register(to)] = operand{choices: elements}
		return
	}
	slices.SortFunc(elements, func(a, b nft.Element) int { // an end comes before a start at the same key
		if c := slices.Compare(a.Key, b.Key); c != 0 || a.End == b.End {
			return c
		}
		return map[bool]int{true: -1, false: 1}[a.End]
	})
	known := len(elements) > 0 && set.KeyLen == key.size // a longer key is a concatenation
	var list []any
	for i, e := range elements {
		if e.End || !known {
			continue
		}
		last := e.Key
		if set.Flags&unix.NFT_SET_INTERVAL != 0 {
			last = slices.Repeat([]byte{0xff}, len(e.Key))
			if i+1 < len(elements) {
				last = predecessor(elements[i+1].Key)
			}
		}
		item := key.between(e.Key, last)
		known = item != nil
		if e.Verdict != nil {
			name, arg := verdictStatement(e.Verdict)
			item = []any{item, object{name: arg}}
		}
		list = append(list, item)
	}
	if !known {
		key.left = nil
	}
	if isMap {
		d.add("vmap", object{"key": key.left, "data": object{"set": list}})
	} else {
		d.match(key, object{"set": list}, a.U32(unix.NFTA_LOOKUP_FLAGS)&unix.NFT_LOOKUP_F_INV != 0)
	}
}

// natDestination returns the argument of a dnat statement; see destination.
func natDestination(addr, port operand, family nft.Family) object {
	out := object{}
	if len(port.constant) == 2 {
		out["port"] = bigEndian(port.constant)
	}
	if a, ok := netip.AddrFromSlice(addr.constant); ok {
		out["addr"] = a
		return out
	}
	size := 4
	if family == nft.IP6 {
		size = 16
	}
	slices.SortFunc(addr.choices, func(a, b nft.Element) int { return slices.Compare(a.Key, b.Key) })
	var list []any
	for i, e := range addr.choices {
		a, _ := netip.AddrFromSlice(e.Value[:min(size, len(e.Value))])
		var to any = a
		if len(e.Value) >= size+2 {
			to = object{"concat": []any{a, bigEndian(e.Value[size : size+2])}}
		}
		list = append(list, []any{i, to})
	}
	out["addr"] = object{"map": object{"data": object{"set": list}}}
	return out
}

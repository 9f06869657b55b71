package firewall

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mark is the mark of a packet or of a connection.
type Mark struct {
	Value   uint32
	Unknown uint32 // bits that depend on rules that cannot be evaluated; they are 0 in Value
}

var unknownMark = Mark{Unknown: math.MaxUint32}

// either returns the mark that may be m or o.
func (m Mark) either(o Mark) Mark {
	unknown := m.Unknown | o.Unknown | (m.Value ^ o.Value)
	return Mark{m.Value &^ unknown, unknown}
}

// equals compares the bits of mask with a value.
func (m Mark) equals(value, mask uint32) truth {
	switch open := m.Unknown & mask; {
	case m.Value&mask != value&^open:
		return no
	case open != 0:
		return unsure
	}
	return yes
}

// markName identifies one of the two marks. The zero value is neither.
type markName uint8

const (
	packetMark markName = iota + 1
	connMark
)

// markMatch is the argument of the statement "mark".
type markMatch struct {
	Of          markName
	Value, Mask uint32
	Not         bool
}

// markChange is the argument of the statement "set mark": To = To&Keep ^ From&Mask ^ Xor.
type markChange struct {
	To, From        markName
	Keep, Mask, Xor uint32
	Unknown         bool // the new value cannot be computed
}

func (s *State) mark(name markName) *Mark {
	if name == connMark {
		return &s.ConnMark
	}
	return &s.Mark
}

// matchMark evaluates a markMatch.
func (w *walk) matchMark(c *chain, arg json.RawMessage) truth {
	var m markMatch
	switch {
	case c.Name == "KUBE-FORWARD": // it tests the masquerade bit, which is known without the nat chains
		return truthOf(w.rules.Masqueraded)
	case json.Unmarshal(arg, &m) != nil:
		return unsure
	case m.Not:
		return yes - w.state.mark(m.Of).equals(m.Value, m.Mask)
	}
	return w.state.mark(m.Of).equals(m.Value, m.Mask)
}

// setMark executes a markChange.
func (w *walk) setMark(c *chain, arg json.RawMessage) {
	var m markChange
	err := json.Unmarshal(arg, &m)
	if (m.To == connMark || m.From == connMark) && w.state.Untracked() {
		return
	}
	to, from := w.state.mark(m.To), w.state.mark(m.From)
	unknown := to.Unknown&m.Keep | from.Unknown&m.Mask
	next := Mark{(to.Value&m.Keep ^ from.Value&m.Mask ^ m.Xor) &^ unknown, unknown}
	if err != nil || m.Unknown {
		next = unknownMark
	}
	if w.conditional() {
		next = next.either(*to)
	}
	if next != *to && m.To == packetMark {
		w.state.MarkedBy = c.String()
	}
	*to = next
}

// parseMark parses VALUE[/MASK] of iptables.
func parseMark(text string) (value, mask uint32, ok bool) {
	left, right, masked := strings.Cut(text, "/")
	if !masked {
		right = "0xffffffff"
	}
	v, err := strconv.ParseUint(left, 0, 32)
	m, err2 := strconv.ParseUint(right, 0, 32)
	return uint32(v), uint32(m), err == nil && err2 == nil
}

// markTarget converts the options of the target MARK or CONNMARK, as iptables-save prints them (iptables-extensions(8)).
func markTarget(to markName, options []string) markChange {
	number := func(name string) uint32 {
		value, _, _ := parseMark(valueOf(options, name))
		return value
	}
	shifts := slices.ContainsFunc(options, func(o string) bool { return strings.HasSuffix(o, "-shift-mark") })
	switch {
	case slices.Contains(options, "--save-mark"):
		return markChange{To: connMark, Keep: ^number("--ctmask"), From: packetMark, Mask: number("--nfmask"), Unknown: shifts}
	case slices.Contains(options, "--restore-mark"):
		return markChange{To: packetMark, Keep: ^number("--nfmask"), From: connMark, Mask: number("--ctmask"), Unknown: shifts}
	}
	value, mask, ok := parseMark(valueOf(options, "--set-xmark"))
	return markChange{To: to, Keep: ^mask, Xor: value, Unknown: shifts || !ok}
}

// markOperand is the content of a register that was loaded from a mark: mark&mask ^ xor.
type markOperand struct {
	of        markName
	mask, xor uint32
}

func loadedMark(name markName) operand {
	return operand{mark: markOperand{of: name, mask: math.MaxUint32}}
}

// bitwise returns the register after a bitwise expression.
func (m markOperand) bitwise(mask, xor []byte) operand {
	if len(mask) != 4 || len(xor) != 4 {
		return operand{}
	}
	and := binary.NativeEndian.Uint32(mask)
	return operand{mark: markOperand{m.of, m.mask & and, m.xor&and ^ binary.NativeEndian.Uint32(xor)}}
}

// compareMark decodes a cmp expression on a mark.
func (d *decoder) compareMark(m markOperand, op uint32, value []byte) {
	if len(value) != 4 || op != unix.NFT_CMP_EQ && op != unix.NFT_CMP_NEQ {
		d.add("unknown match", nil)
		return
	}
	d.add("mark", markMatch{Of: m.of, Value: binary.NativeEndian.Uint32(value) ^ m.xor, Mask: m.mask, Not: op == unix.NFT_CMP_NEQ})
}

// storeMark decodes the assignment of a register to a mark.
func (d *decoder) storeMark(to markName, o operand) {
	change := markChange{To: to, From: o.mark.of, Mask: o.mark.mask, Xor: o.mark.xor, Unknown: o.mark.of == 0}
	if len(o.constant) == 4 {
		change = markChange{To: to, Xor: binary.NativeEndian.Uint32(o.constant)}
	}
	d.add("set mark", change)
}

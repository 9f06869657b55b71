package nft

import (
	"bytes"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Constants of nf_tables.h that package unix lacks.
const (
	attrElemKeyEnd  = 10   // NFTA_SET_ELEM_KEY_END
	attrDescConcat  = 2    // NFTA_SET_DESC_CONCAT
	attrFieldLen    = 1    // NFTA_SET_FIELD_LEN
	flagConcat      = 0x80 // NFT_SET_CONCAT
	dataTypeVerdict = 0xffffff00
)

// typeBits is the width of each field's id in the key type of a concatenation (TYPE_BITS in nftables).
const typeBits = 6

// set is the definition of a set or map.
type set struct {
	name      string
	id        uint32 // identifies an anonymous set within its batch
	key       []*datatype
	data      *datatype // of a map whose values are no verdicts
	flags     uint32
	size      uint32
	timeout   time.Duration
	autoMerge bool
	comment   string
}

var setFlags = map[string]uint32{"interval": unix.NFT_SET_INTERVAL, "timeout": unix.NFT_SET_TIMEOUT, "dynamic": unix.NFT_SET_EVAL}

// padded is the size of a field in a concatenation, which is a whole number of registers.
func padded(size int) int { return (size + 3) &^ 3 }

// setDefinition parses the block of "add set" and "add map".
func (b *batch) setDefinition(name string) *set {
	x := &set{name: name}
	b.block(func(keyword string) {
		switch keyword {
		case "type":
			for more := true; more; more = b.accept(".") {
				x.key = append(x.key, choose(&b.scanner, setTypes, b.next()))
			}
			if b.accept(": verdict") {
				x.flags |= unix.NFT_SET_MAP
			} else if b.accept(":") {
				x.flags |= unix.NFT_SET_MAP
				x.data = choose(&b.scanner, map[string]*datatype{"ipv4_addr": typeIPv4, "ipv6_addr": typeIPv6}, b.next())
			}
		case "flags":
			for more := true; more; more = b.accept(",") {
				x.flags |= choose(&b.scanner, setFlags, b.next())
			}
		case "timeout":
			x.timeout = b.duration()
		case "size":
			x.size = b.u32()
		case "auto-merge":
			x.autoMerge = true
		case "comment":
			x.comment = b.text()
		default:
			b.fail("%q is not supported in a set", keyword)
		}
	})
	if len(x.key) == 0 {
		b.fail("the set has no type")
	}
	return x
}

// addSet appends the message that creates a set.
func (b *batch) addSet(x *set) {
	if b.err != nil {
		return
	}
	var keyType, keyLen uint32
	for _, t := range x.key {
		keyType, keyLen = keyType<<typeBits|t.id, keyLen+uint32(padded(t.size))
	}
	byteOrder := uint32(0) // enum byteorder in nftables: none for a concatenation, 1 host, 2 big endian
	switch t := x.key[0]; {
	case len(x.key) > 1 && x.flags&unix.NFT_SET_INTERVAL != 0:
		x.flags |= flagConcat
	case len(x.key) > 1:
	case t.hostOrder:
		keyLen, byteOrder = uint32(t.size), 1
	default:
		keyLen, byteOrder = uint32(t.size), 2
	}
	b.setIDs++
	x.id = b.setIDs
	b.message(unix.NFT_MSG_NEWSET, unix.NLM_F_CREATE, func(e *nlmsg.Encoder) {
		e.Text(unix.NFTA_SET_NAME, x.name)
		e.Big32(unix.NFTA_SET_ID, x.id)
		e.Big32(unix.NFTA_SET_FLAGS, x.flags)
		e.Big32(unix.NFTA_SET_KEY_TYPE, keyType)
		e.Big32(unix.NFTA_SET_KEY_LEN, keyLen)
		udata := appendNumber(nil, udataSetKeyByteOrder, byteOrder)
		if x.data != nil {
			e.Big32(unix.NFTA_SET_DATA_TYPE, x.data.id)
			e.Big32(unix.NFTA_SET_DATA_LEN, uint32(x.data.size))
			udata = appendNumber(udata, udataSetDataByteOrder, 2)
		} else if x.flags&unix.NFT_SET_MAP != 0 {
			e.Big32(unix.NFTA_SET_DATA_TYPE, dataTypeVerdict)
			udata = appendNumber(udata, udataSetDataByteOrder, 0)
		}
		if x.autoMerge {
			udata = appendNumber(udata, udataSetAutoMerge, 1)
		}
		if x.timeout > 0 {
			put64(e, unix.NFTA_SET_TIMEOUT, uint64(x.timeout.Milliseconds()))
		}
		nest(e, unix.NFTA_SET_DESC, func() {
			if x.size > 0 {
				e.Big32(unix.NFTA_SET_DESC_SIZE, x.size)
			}
			if x.flags&flagConcat != 0 {
				nest(e, attrDescConcat, func() {
					for _, t := range x.key {
						nest(e, unix.NFTA_LIST_ELEM, func() { e.Big32(attrFieldLen, uint32(t.size)) })
					}
				})
			}
		})
		e.Bytes(unix.NFTA_SET_USERDATA, appendComment(udata, udataSetComment, x.comment)...)
	})
}

// namedSet returns the definition of a set: from an earlier line, or else from the kernel.
func (b *batch) namedSet(name string) *set {
	if x := b.sets[setName{b.table, name}]; x != nil {
		return x
	}
	x := &set{name: name}
	found, err := b.conn.Query(b.table.Family, unix.NFT_MSG_GETSET, 0, map[uint16]string{unix.NFTA_SET_TABLE: b.table.Name, unix.NFTA_SET_NAME: name})
	if err != nil {
		b.fail("set %s: %w", name, err)
	}
	for _, o := range found {
		x.flags = o.U32(unix.NFTA_SET_FLAGS)
		for ids := o.U32(unix.NFTA_SET_KEY_TYPE); ids != 0; ids >>= typeBits {
			var field *datatype
			for _, t := range setTypes {
				if t.id == ids%(1<<typeBits) {
					field = t
				}
			}
			x.key = slices.Insert(x.key, 0, field)
		}
	}
	if len(x.key) == 0 || slices.Contains(x.key, nil) {
		b.fail("set %s has an unsupported type", name)
		x.key = nil
	}
	b.sets[setName{b.table, name}] = x
	return x
}

// entry is an element as it is written: a key or range of keys, and the verdict in a map.
type entry struct {
	span
	verdict *Verdict
}

// entries parses a list of elements in braces.
func (b *batch) entries(key []*datatype) (out []entry) {
	b.expect("{")
	for more := true; more; more = b.accept(",") {
		var x entry
		for i, t := range key {
			if i > 0 {
				b.expect(".")
			}
			v := b.span(t, b.next())
			var padding []byte
			if len(key) > 1 {
				padding = make([]byte, padded(t.size)-t.size)
			}
			x.first, x.last = slices.Concat(x.first, v.first, padding), slices.Concat(x.last, v.last, padding)
		}
		if b.accept(":") {
			x.verdict = b.verdict()
		}
		out = append(out, x)
	}
	b.expect("}")
	return out
}

// elements converts entries to the kernel's elements.
func (b *batch) elements(x *set, entries []entry) []Element {
	interval := x.flags&unix.NFT_SET_INTERVAL != 0
	if interval && len(x.key) == 1 {
		if x.flags&unix.NFT_SET_MAP != 0 {
			b.fail("ranges are not supported in a map")
		}
		return boundaries(entries)
	}
	out := make([]Element, len(entries))
	for i, v := range entries {
		out[i] = Element{Key: v.first, Data: Data{Verdict: v.verdict}}
		if interval {
			out[i].KeyEnd = v.last
		} else if !v.single() {
			b.fail("set %s cannot hold ranges", x.name)
		}
	}
	return out
}

// boundaries merges overlapping and adjacent ranges, and returns the start and the end of each. A range that reaches
// the highest key has no end.
func boundaries(entries []entry) (out []Element) {
	slices.SortFunc(entries, func(a, b entry) int { return bytes.Compare(a.first, b.first) })
	for _, v := range entries {
		end := successor(v.last)
		if n := len(out); n > 0 && bytes.Compare(v.first, out[n-1].Key) <= 0 {
			if end != nil && bytes.Compare(end, out[n-1].Key) <= 0 {
				continue
			}
			out = out[:n-1]
		} else {
			out = append(out, Element{Key: v.first})
		}
		if end == nil {
			break
		}
		out = append(out, Element{Key: end, End: true})
	}
	return out
}

// successor returns key + 1, or nil on overflow.
func successor(key []byte) []byte {
	key = slices.Clone(key)
	for i := len(key) - 1; i >= 0; i-- {
		if key[i]++; key[i] != 0 {
			return key
		}
	}
	return nil
}

// elementsPerMessage keeps the list below the 64 KiB limit of an attribute, with chain names of 255 bytes. It is even, so
// that both boundaries of a range are in one message.
const elementsPerMessage = 160

// changeElements appends messages that add or delete elements.
func (b *batch) changeElements(msg, flags uint16, x *set, elements []Element) {
	for some := range slices.Chunk(elements, elementsPerMessage) {
		b.message(msg, flags, func(e *nlmsg.Encoder) {
			e.Text(unix.NFTA_SET_ELEM_LIST_SET, x.name)
			if x.flags&unix.NFT_SET_ANONYMOUS != 0 {
				e.Big32(unix.NFTA_SET_ELEM_LIST_SET_ID, x.id)
			}
			putElements(e, some)
		})
	}
}

func putElements(e *nlmsg.Encoder, elements []Element) {
	nest(e, unix.NFTA_SET_ELEM_LIST_ELEMENTS, func() {
		for _, x := range elements {
			nest(e, unix.NFTA_LIST_ELEM, func() {
				putData(e, unix.NFTA_SET_ELEM_KEY, Data{Value: x.Key})
				if x.KeyEnd != nil {
					putData(e, attrElemKeyEnd, Data{Value: x.KeyEnd})
				}
				if x.End {
					e.Big32(unix.NFTA_SET_ELEM_FLAGS, unix.NFT_SET_ELEM_INTERVAL_END)
				}
				if x.Verdict != nil {
					putData(e, unix.NFTA_SET_ELEM_DATA, x.Data)
				}
			})
		}
	})
}

// anonymousSet parses a set or map in a rule, and appends the messages that create it.
func (b *batch) anonymousSet(key []*datatype, verdictMap bool) *set {
	x := &set{name: "__set%d", key: key, flags: unix.NFT_SET_ANONYMOUS | unix.NFT_SET_CONSTANT} // the kernel fills in the number
	if verdictMap {
		x.name, x.flags = "__map%d", x.flags|unix.NFT_SET_MAP
	}
	entries := b.entries(key)
	if slices.ContainsFunc(entries, func(v entry) bool { return !v.single() }) {
		x.flags |= unix.NFT_SET_INTERVAL
	}
	elements := b.elements(x, entries)
	x.size = uint32(len(elements))
	b.addSet(x)
	b.changeElements(unix.NFT_MSG_NEWSETELEM, unix.NLM_F_CREATE, x, elements)
	return x
}

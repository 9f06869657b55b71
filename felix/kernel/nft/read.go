package nft

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// hooks are the names of the netfilter hooks, by number.
var hooks = []string{"prerouting", "input", "forward", "output", "postrouting"}

// Tables lists the tables of all families.
func Tables() (out []Table, err error) {
	err = With(func(c *Conn) error {
		all, err := c.Query(AnyFamily, unix.NFT_MSG_GETTABLE, unix.NLM_F_DUMP, nil)
		for _, o := range all {
			out = append(out, Table{o.Family, o.Text(unix.NFTA_TABLE_NAME)})
		}
		return err
	})
	return out, err
}

// Exists reports whether the table exists. A kernel without nf_tables has no tables.
func (t Table) Exists() (bool, error) {
	tables, err := Tables()
	if err != nil && !Unsupported(err) {
		return false, fmt.Errorf("%s: %w", t, err)
	}
	return slices.Contains(tables, t), nil
}

// Chain is a chain without its rules.
type Chain struct {
	Table Table
	Name  string
	// The remaining fields are set for base chains.
	Type, Hook string
	Priority   int
	Drop       bool // the policy
}

// Chains lists the chains of a family. AnyFamily means inet, ip and ip6.
func (c *Conn) Chains(family Family) ([]Chain, error) {
	all, err := c.Query(family, unix.NFT_MSG_GETCHAIN, unix.NLM_F_DUMP, nil)
	var out []Chain
	// The kernel repeats chains, without NLM_F_DUMP_INTR, while a transaction that adds chains is not committed yet:
	// it counts the new chains when it resumes the dump (nf_tables_dump_chains).
	seen := map[Chain]bool{}
	for _, o := range all {
		chain := Chain{Table: Table{o.Family, o.Text(unix.NFTA_CHAIN_TABLE)}, Name: o.Text(unix.NFTA_CHAIN_NAME)}
		if o.Family.String() == "" || o.Family == ARP || seen[chain] {
			continue
		}
		seen[chain] = true
		if b, ok := o.Attrs[unix.NFTA_CHAIN_HOOK]; ok {
			hook := Parse(b)
			chain.Type, chain.Priority = o.Text(unix.NFTA_CHAIN_TYPE), int(int32(hook.U32(unix.NFTA_HOOK_PRIORITY)))
			chain.Hook, chain.Drop = "ingress", int32(o.U32(unix.NFTA_CHAIN_POLICY)) == Drop
			if n := int(hook.U32(unix.NFTA_HOOK_HOOKNUM)); n < len(hooks) {
				chain.Hook = hooks[n]
			}
		}
		out = append(out, chain)
	}
	return out, err
}

// Expr is one expression of a rule.
type Expr struct {
	Name string
	data []byte
}

// Attrs parses the attributes of the expression.
func (e Expr) Attrs() Attrs { return Parse(e.data) }

// Rule is a rule as the kernel holds it.
type Rule struct {
	Chain, Comment string
	exprs          []byte
}

// Exprs iterates over the expressions in order.
func (r Rule) Exprs() iter.Seq[Expr] {
	return func(yield func(Expr) bool) {
		for _, b := range nlmsg.Attributes(r.exprs) {
			if e := Parse(b); !yield(Expr{e.Text(unix.NFTA_EXPR_NAME), e[unix.NFTA_EXPR_DATA]}) {
				return
			}
		}
	}
}

// Rules calls each for the rules of a chain in order, or with an empty chain name for those of the whole table. each
// may use the Conn.
func (c *Conn) Rules(t Table, chain string, each func(Rule)) error {
	filter := map[uint16]string{unix.NFTA_RULE_TABLE: t.Name}
	if chain != "" {
		filter[unix.NFTA_RULE_CHAIN] = chain
	}
	all, err := c.Query(t.Family, unix.NFT_MSG_GETRULE, unix.NLM_F_DUMP, filter)
	if err != nil {
		return err
	}
	for _, o := range all {
		each(Rule{o.Text(unix.NFTA_RULE_CHAIN), comment(o.Attrs[unix.NFTA_RULE_USERDATA]), o.Attrs[unix.NFTA_RULE_EXPRESSIONS]})
	}
	return nil
}

// Set is a set or map without its elements.
type Set struct {
	Flags    uint32 // unix.NFT_SET_*
	KeyLen   int
	KeyType  string // the name in nft(8); empty for a type that Run lacks
	DataType string // the same for the values of a map
}

// typeName returns the name of a type or concatenation in nft(8), or "".
func typeName(ids uint32) string {
	if ids == dataTypeVerdict {
		return "verdict"
	}
	var names []string
	for ; ids != 0; ids >>= typeBits {
		names = slices.Insert(names, 0, "")
		for name, typ := range setTypes {
			if typ.id == ids%(1<<typeBits) {
				names[0] = name
			}
		}
	}
	if slices.Contains(names, "") {
		return ""
	}
	return strings.Join(names, " . ")
}

// Sets lists the sets and maps of a table by name, anonymous ones included.
func (c *Conn) Sets(t Table) (map[string]Set, error) {
	all, err := c.Query(t.Family, unix.NFT_MSG_GETSET, unix.NLM_F_DUMP, map[uint16]string{unix.NFTA_SET_TABLE: t.Name})
	out := map[string]Set{}
	for _, o := range all {
		s := Set{Flags: o.U32(unix.NFTA_SET_FLAGS), KeyLen: int(o.U32(unix.NFTA_SET_KEY_LEN))}
		s.KeyType = typeName(o.U32(unix.NFTA_SET_KEY_TYPE))
		s.DataType = typeName(o.U32(unix.NFTA_SET_DATA_TYPE))
		out[o.Text(unix.NFTA_SET_NAME)] = s
	}
	return out, err
}

// Verdict codes of netfilter. The others are unix.NFT_JUMP, NFT_GOTO, NFT_RETURN and NFT_CONTINUE.
const (
	Drop   = 0
	Accept = 1
)

// Verdict is a verdict code with the chain of a jump or goto.
type Verdict struct {
	Code  int32
	Chain string
}

// Data is the value of a register or element: bytes or a verdict.
type Data struct {
	Value   []byte
	Verdict *Verdict
}

// Data returns an attribute of type nft_data.
func (a Attrs) Data(typ uint16) Data {
	data := Parse(a[typ])
	if b, ok := data[unix.NFTA_DATA_VERDICT]; ok {
		v := Parse(b)
		return Data{Verdict: &Verdict{int32(v.U32(unix.NFTA_VERDICT_CODE)), v.Text(unix.NFTA_VERDICT_CHAIN)}}
	}
	return Data{Value: data[unix.NFTA_DATA_VALUE]}
}

// Element is an element of a set or map.
type Element struct {
	Key    []byte
	KeyEnd []byte // the last key of a range in a set of concatenations
	End    bool   // in other interval sets: Key is the first key after a range
	Data          // in a map
}

// Elements lists the elements of a set or map.
func (c *Conn) Elements(t Table, set string) ([]Element, error) {
	return nlmsg.RetryDump(func() ([]Element, error) { return c.elements(t, set, unix.NLM_F_DUMP, nil) })
}

// ScanElements is like Elements, but does not start again after a concurrent transaction, which may concern any table.
// If the set itself changes meanwhile, elements can be missing or repeated.
func (c *Conn) ScanElements(t Table, set string) ([]Element, error) {
	out, err := c.elements(t, set, unix.NLM_F_DUMP, nil)
	if errors.Is(err, nl.ErrDumpInterrupted) {
		return out, nil
	}
	return out, err
}

// Lookup returns the element with the key, or nil if the table, the set or the element does not exist.
func (c *Conn) Lookup(t Table, set string, key []byte) (*Element, error) {
	found, err := c.elements(t, set, 0, []Element{{Key: key}})
	if errors.Is(err, unix.ENOENT) {
		return nil, nil
	}
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], err
}

func (c *Conn) elements(t Table, set string, flags uint16, keys []Element) (out []Element, err error) {
	all, err := c.query(t.Family, unix.NFT_MSG_GETSETELEM, flags, func(e *nlmsg.Encoder) {
		e.Text(unix.NFTA_SET_ELEM_LIST_TABLE, t.Name)
		e.Text(unix.NFTA_SET_ELEM_LIST_SET, set)
		if keys != nil {
			putElements(e, keys)
		}
	})
	for _, o := range all {
		out = append(out, ParseElements(o.Attrs)...)
	}
	if err != nil {
		return out, fmt.Errorf("set %s: %w", set, err)
	}
	return out, nil
}

// ParseElements returns the elements in a message of type NFT_MSG_NEWSETELEM.
func ParseElements(message Attrs) (out []Element) {
	for _, b := range nlmsg.Attributes(message[unix.NFTA_SET_ELEM_LIST_ELEMENTS]) {
		a := Parse(b)
		out = append(out, Element{
			Key: a.Data(unix.NFTA_SET_ELEM_KEY).Value, KeyEnd: a.Data(attrElemKeyEnd).Value,
			End: a.U32(unix.NFTA_SET_ELEM_FLAGS)&unix.NFT_SET_ELEM_INTERVAL_END != 0, Data: a.Data(unix.NFTA_SET_ELEM_DATA),
		})
	}
	return out
}

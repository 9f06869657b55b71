package nftables

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

var policyTable = nft.Table{Family: nft.INet, Name: TableName}

// Flags of sets.
const (
	flagInterval = unix.NFT_SET_INTERVAL
	flagMap      = unix.NFT_SET_MAP
)

// generation is the number of the last transaction on any table of the namespace.
func generation(conn *nft.Conn) (uint32, error) {
	got, err := conn.Query(nft.INet, unix.NFT_MSG_GETGEN, 0, nil)
	if len(got) == 0 {
		return 0, err
	}
	return got[0].U32(unix.NFTA_GEN_ID), err
}

// readState reads the table, without the members of the sets in skip. It starts again if a transaction was committed meanwhile.
func readState(conn *nft.Conn, skip map[string]bool) (State, error) {
	for range 20 {
		before, err := generation(conn)
		if err != nil {
			return State{}, err
		}
		s, err := readOnce(conn, skip)
		if err != nil {
			return State{}, err
		}
		after, err := generation(conn)
		if err != nil {
			return State{}, err
		}
		if before == after {
			return s, nil
		}
	}
	return State{}, errors.New("no consistent read in 20 attempts, because other processes keep changing nftables")
}

func readOnce(conn *nft.Conn, skip map[string]bool) (State, error) {
	tables, err := conn.Query(nft.INet, unix.NFT_MSG_GETTABLE, unix.NLM_F_DUMP, nil)
	at := slices.IndexFunc(tables, func(o nft.Object) bool { return o.Text(unix.NFTA_TABLE_NAME) == TableName })
	if err != nil || at < 0 {
		return State{}, err
	}
	s := newState()
	if tables[at].U32(unix.NFTA_TABLE_FLAGS)&unix.NFT_TABLE_F_DORMANT != 0 {
		s.odd = "the flag dormant"
	}
	chains, err := conn.Chains(nft.INet)
	if err != nil {
		return State{}, err
	}
	for _, c := range chains {
		if c.Table != policyTable {
			continue
		}
		if c.Drop {
			s.odd = "policy of chain " + c.Name
		}
		s.chains[c.Name] = standing{base: base{c.Hook, c.Priority, c.Type == "nat"}}
	}
	err = eachRule(conn, "", func(in, comment string, _, _ uint64) {
		c := s.chains[in]
		c.digests = append(c.digests, comment[:min(len(comment), digestLen)])
		s.chains[in] = c
	})
	if err != nil {
		return State{}, err
	}
	sets, err := conn.Sets(policyTable)
	if err != nil {
		return State{}, err
	}
	for name, x := range sets {
		if x.Flags&unix.NFT_SET_ANONYMOUS != 0 {
			continue
		}
		s.sets[name] = &content{keyLen: x.KeyLen, flags: x.Flags & (flagInterval | flagMap), members: map[string]string{}}
		if skip[name] || x.Flags&unix.NFT_SET_EVAL != 0 { // the kernel adds the members of the latter
			continue
		}
		if err := readMembers(conn, name, s.sets[name]); err != nil {
			return State{}, err
		}
	}
	return s, nil
}

// readMembers reads the members of a set or map.
func readMembers(conn *nft.Conn, name string, to *content) error {
	elements, err := conn.Elements(policyTable, name)
	for _, e := range elements {
		key, value := string(e.Key), ""
		switch {
		case e.KeyEnd != nil:
			key += string(e.KeyEnd)
		case to.flags&flagInterval != 0:
			key += key
		}
		switch v := e.Verdict; {
		case v == nil:
		case v.Code == unix.NFT_JUMP:
			value = v.Chain
		default:
			value = fmt.Sprint("verdict ", v.Code)
		}
		to.members[key] = value
	}
	return err
}

// eachRule reads the rules of a chain, in order; where it is empty, those of our table, chain by chain.
func eachRule(conn *nft.Conn, chain string, f func(chain, comment string, packets, bytes uint64)) error {
	return conn.Rules(policyTable, chain, func(r nft.Rule) {
		var packets, size uint64
		for e := range r.Exprs() {
			if e.Name == "counter" {
				packets, size = e.Attrs().U64(unix.NFTA_COUNTER_PACKETS), e.Attrs().U64(unix.NFTA_COUNTER_BYTES)
			}
		}
		f(r.Chain, r.Comment, packets, size)
	})
}

// transaction collects the messages of one transaction, which the kernel ends with a new generation.
type transaction struct {
	touched bool
	change  Change
}

// take reports whether m ends a transaction that touched our table.
func (t *transaction) take(m nft.Notification) (Change, bool) {
	if m.EndsTransaction() {
		was := *t
		*t = transaction{}
		return was.change, was.touched
	}
	if !m.InTable(policyTable) {
		return Change{}, false
	}
	t.touched = true
	if m.Type == unix.NFT_MSG_NEWSETELEM && m.Text(unix.NFTA_SET_ELEM_LIST_SET) == numberSet {
		for _, e := range nft.ParseElements(nft.Parse(m.Attributes)) {
			if len(e.Key) == 4 {
				t.change.Numbers = append(t.change.Numbers, binary.NativeEndian.Uint32(e.Key))
			}
		}
	}
	return Change{}, false
}

package owned

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// Contents are the objects of a table.
type Contents map[Key]Object

func (c Contents) add(objects ...Object) {
	for _, o := range objects {
		c[o.Key] = o
	}
}

// read returns the table's objects, and a fingerprint of each chain that no Reconciler has written.
func (t Table) read(conn *nft.Conn) (Contents, map[string]string, error) {
	out, table := Contents{}, Active()
	found, err := conn.Query(t.Family, unix.NFT_MSG_GETTABLE, 0, map[uint16]string{unix.NFTA_TABLE_NAME: t.Name})
	if errors.Is(err, unix.ENOENT) || nft.Unsupported(err) { // a write then names the missing module
		return out, map[string]string{}, nil
	} else if err != nil || len(found) == 0 {
		return out, nil, err
	}
	if found[0].U32(unix.NFTA_TABLE_FLAGS)&unix.NFT_TABLE_F_DORMANT != 0 {
		table.definition = "dormant"
	}
	out.add(table)
	fingerprints, err := t.readChains(conn, out)
	return out, fingerprints, errors.Join(err, t.readSets(conn, out))
}

func (t Table) readChains(conn *nft.Conn, to Contents) (fingerprints map[string]string, err error) {
	rules, fingerprints := map[string][]nft.Rule{}, map[string]string{}
	rulesErr := conn.Rules(t.Table, "", func(r nft.Rule) { rules[r.Chain] = append(rules[r.Chain], r) })
	chains, err := conn.Chains(t.Family)
	for _, x := range chains {
		if x.Table != t.Table {
			continue
		}
		c := Chain(x.Name, "")
		if x.Hook != "" {
			c.definition = fmt.Sprintf("%s hook %s priority %d", x.Type, x.Hook, x.Priority)
		}
		if x.Drop {
			c.definition += " ; policy drop"
		}
		switch in := rules[x.Name]; {
		case len(in) == 0:
		case slices.ContainsFunc(in, func(r nft.Rule) bool { return r.Comment != in[0].Comment }):
			c.digest = altered
		case strings.HasSuffix(in[0].Comment, counted("", len(in))):
			c.digest = in[0].Comment
		default:
			c.digest, c.earlier, fingerprints[x.Name] = altered, counted(in[0].Comment, len(in)), fingerprint(in)
		}
		to.add(c)
	}
	return fingerprints, errors.Join(rulesErr, err)
}

// fingerprint identifies the expressions of rules, without the values of counters.
func fingerprint(rules []nft.Rule) string {
	var text strings.Builder
	for _, r := range rules {
		for e := range r.Exprs() {
			if e.Name != "counter" {
				fmt.Fprint(&text, e)
			}
		}
	}
	return Digest(text.String())
}

func (t Table) readSets(conn *nft.Conn, to Contents) error {
	sets, err := conn.Sets(t.Table)
	if errors.Is(err, unix.ENOENT) { // the table was just deleted, and a notification follows
		return nil
	} else if err != nil {
		return err
	}
	for name, s := range sets {
		if s.Flags&unix.NFT_SET_ANONYMOUS != 0 {
			continue
		}
		to.add(describeSet(name, s))
		if s.Flags&^(unix.NFT_SET_MAP|unix.NFT_SET_INTERVAL) != 0 {
			continue
		}
		elements, err := conn.Elements(t.Table, name)
		isAddr, interval := s.KeyType == "ipv4_addr" || s.KeyType == "ipv6_addr", s.Flags&unix.NFT_SET_INTERVAL != 0
		switch {
		case err != nil && !errors.Is(err, unix.ENOENT):
			return err
		case isAddr && s.Flags == unix.NFT_SET_INTERVAL:
			to.add(describeRanges(name, elements)...)
		case !interval && (isAddr || s.KeyType == "ifname" || strings.HasSuffix(s.KeyType, "_addr"+WithPort)):
			for _, e := range elements {
				to.add(describeElement(name, s.KeyType, e))
			}
		}
	}
	return nil
}

var flagNames = map[uint32]string{unix.NFT_SET_INTERVAL: Interval, unix.NFT_SET_EVAL: Dynamic, unix.NFT_SET_TIMEOUT: flagTimeout, unix.NFT_SET_CONSTANT: "constant"}

func describeSet(name string, s nft.Set) Object {
	var flags []string
	for flag, text := range flagNames {
		if s.Flags&flag != 0 {
			flags = append(flags, text)
		}
	}
	if s.Flags&unix.NFT_SET_MAP != 0 {
		return Set(name, s.KeyType+" : "+s.DataType, flags...)
	}
	return Set(name, s.KeyType, flags...)
}

var verdictNames = map[int32]string{nft.Accept: "accept", nft.Drop: "drop", unix.NFT_JUMP: "jump", unix.NFT_GOTO: "goto", unix.NFT_RETURN: "return"}

func describeElement(set, keyType string, e nft.Element) Object {
	member, verdict := keyAddr(e).String(), ""
	if strings.HasSuffix(keyType, WithPort) { // the protocol and the port are padded to 4 bytes each
		end := len(e.Key) - 8
		addr, _ := netip.AddrFromSlice(e.Key[:max(end, 0)])
		if addr.IsValid() {
			member = PortMember(addr, e.Key[end], binary.BigEndian.Uint16(e.Key[end+4:]))
		}
	} else if keyType == "ifname" {
		member = strconv.Quote(string(bytes.TrimRight(e.Key, "\x00")))
	}
	if v := e.Verdict; v != nil {
		verdict = strings.TrimSpace(verdictNames[v.Code] + " " + v.Chain)
	}
	return Element(set, member, verdict)
}

// describeRanges joins the boundaries of an interval set. A range that reaches the highest address has no end.
func describeRanges(set string, boundaries []nft.Element) (out []Object) {
	var starts, ends []netip.Addr
	for _, e := range boundaries {
		if !e.End {
			starts = append(starts, keyAddr(e))
		} else if last := keyAddr(e).Prev(); last.IsValid() { // nft(8) adds an end at the lowest address
			ends = append(ends, last)
		}
	}
	slices.SortFunc(ends, netip.Addr.Compare)
	for _, first := range starts {
		last := lastAddr(netip.PrefixFrom(first, 0))
		if i, _ := slices.BinarySearchFunc(ends, first, netip.Addr.Compare); i < len(ends) {
			last = ends[i]
		}
		out = append(out, rangeElement(set, first, last))
	}
	return out
}

func keyAddr(e nft.Element) netip.Addr {
	addr, _ := netip.AddrFromSlice(e.Key)
	return addr
}

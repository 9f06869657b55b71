package egress

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/nftables/nft"
)

// readTable returns the nftables objects of a family.
func readTable(f family) (out []object, err error) {
	t := f.table()
	err = nft.With(func(c *nft.Conn) error {
		found, err := c.Query(t.Family, unix.NFT_MSG_GETTABLE, 0, map[uint16]string{unix.NFTA_TABLE_NAME: t.Name})
		if errors.Is(err, unix.ENOENT) {
			return nil
		} else if err != nil || len(found) == 0 {
			return err
		}
		chains, chainsErr := readChains(c, t)
		sets, setsErr := readSets(c, t)
		out = append(append(chains, sets...), table{found[0].U32(unix.NFTA_TABLE_FLAGS)})
		return errors.Join(chainsErr, setsErr)
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", t, err)
	}
	return out, nil
}

func readChains(c *nft.Conn, t nft.Table) (out []object, err error) {
	comments := map[string][]string{}
	rulesErr := c.Rules(t, "", func(r nft.Rule) { comments[r.Chain] = append(comments[r.Chain], r.Comment) })
	chains, err := c.Chains(t.Family)
	for _, x := range chains {
		if x.Table == t {
			out = append(out, chain{name: x.Name, digest: commonDigest(comments[x.Name])})
		}
	}
	return out, errors.Join(rulesErr, err)
}

// commonDigest returns the digest in the comments of a chain's rules, or "" if rules were added, replaced or removed.
func commonDigest(comments []string) (out string) {
	for _, out = range comments {
		if out != comments[0] || !strings.HasSuffix(out, "/"+strconv.Itoa(len(comments))) {
			return ""
		}
	}
	return out
}

func readSets(c *nft.Conn, t nft.Table) (out []object, err error) {
	for s := range setTypes {
		elements, err := c.Elements(t, string(s))
		if errors.Is(err, unix.ENOENT) {
			continue
		} else if err != nil {
			return nil, err
		}
		out = append(out, s)
		for _, e := range elements {
			addr, _ := netip.AddrFromSlice(e.Key)
			x := element{set: s, member: addr.String()}
			if s == setOpen {
				x.member = strconv.Quote(string(bytes.TrimRight(e.Key, "\x00")))
			}
			if v := e.Verdict; v != nil {
				x.verdict = strings.TrimSpace(verdictNames[v.Code] + " " + v.Chain)
			}
			out = append(out, x)
		}
	}
	return out, nil
}

var verdictNames = map[int32]string{nft.Accept: "accept", nft.Drop: "drop", unix.NFT_JUMP: "jump", unix.NFT_GOTO: "goto", unix.NFT_RETURN: "return"}

// script returns the transaction that applies changes of nftables objects. Chains are flushed and not replaced, so each
// packet meets the old rules or the new ones.
func script(f family, changes []change) string {
	var declarations, contents, deletions strings.Builder
	line := func(to *strings.Builder, command, format string, args ...any) {
		fmt.Fprintf(to, "%s %s %s %s\n", command, f.table().Family, Table, fmt.Sprintf(format, args...))
	}
	for _, c := range changes {
		switch old := c.old.(type) {
		case element:
			line(&contents, "delete element", "%s { %s }", old.set, old.member)
		case chain:
			if line(&declarations, "flush chain", "%s", old.name); c.next == nil {
				line(&deletions, "delete chain", "%s", old.name)
			}
		}
		switch next := c.next.(type) {
		case table:
			line(&declarations, "add table", "")
		case set:
			command := "add set"
			if strings.HasSuffix(setTypes[next], "verdict") {
				command = "add map"
			}
			line(&declarations, command, "%s { type %s ; }", next, newDialect(f).Replace(setTypes[next]))
		case chain:
			line(&declarations, "add chain", "%s%s", next.name, when(next.hook != "", " { type %s ; }", next.hook))
			for r := range strings.SplitSeq(next.rules, "\n") {
				line(&contents, "add rule", "%s %s comment %q", next.name, r, next.digest)
			}
		case element:
			line(&contents, "add element", "%s { %s%s }", next.set, next.member, when(next.verdict != "", " : %s", next.verdict))
		}
	}
	return declarations.String() + contents.String() + deletions.String()
}

func writeTable(ctx context.Context, f family, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	if err := nft.Run(ctx, script(f, changes)); err != nil {
		return fmt.Errorf("write %s: %w", f.table(), err)
	}
	return nil
}

// attrCounterPackets is NFTA_COUNTER_PACKETS.
const attrCounterPackets = 2

// readDropped returns the dropped packets of both families by reason.
func readDropped() (map[string]uint64, error) {
	out := map[string]uint64{}
	return out, nft.With(func(c *nft.Conn) (err error) {
		for _, f := range families {
			err = errors.Join(err, c.Rules(f.table(), "", func(r nft.Rule) {
				reason, ok := strings.CutPrefix(r.Chain, "drop-")
				for e := range r.Exprs() {
					if ok && e.Name == "counter" {
						out[reason] += e.Attrs().U64(attrCounterPackets)
					}
				}
			}))
		}
		return err
	})
}

package table

import (
	"hash/maphash"

	"github.com/causeway-net/causeway/flows"
)

// The limits of the different verdicts with DNS names. Allowed and denied rows have separate ones. Each level of
// summary has a further quarter.
const (
	namesOfParent = 64  // of one source identity
	namesOfSite   = 256 // of one source identity
	namesOfSource = 512
	namesInTotal  = 2048
)

// limitNames returns the row and its verdict, with wildcards or no names instead of the names above a limit.
func (t *Table) limitNames(r flows.Row, v *flows.Verdict) (flows.Row, *flows.Verdict) {
	if t.used[namesKey(&r.Key)] > 0 {
		return r, v
	}
	parent, site := v.DNS.Summary(flows.ParentWildcard), v.DNS.Summary(flows.SiteWildcard)
	queried := v.DNS.Summary(func(name string) string { return name }) // without the CNAME targets, which can be random too
	for level, coarser := range []flows.DNS{queried, parent, site, {Read: true, More: true}} {
		// A summary from an earlier table counts on its own level.
		if v.DNS == coarser {
			continue
		}
		if t.chargeNames(&r.Key, level, parent.Chains, site.Chains) {
			break
		}
		v = new(*v)
		v.DNS = coarser
		r.Verdict = flows.IDOf(v)
	}
	return r, v
}

// namesKey is the entry of Table.used that marks a source's verdict as counted.
func namesKey(key *flows.Key) uint64 {
	return maphash.Comparable(seed, [2]flows.ID{key.SourceID, key.Verdict})
}

// chargeNames counts a source's verdict once, and reports whether it is within the limits.
func (t *Table) chargeNames(key *flows.Key, level int, parent, site string) bool {
	if t.used[namesKey(key)] > 0 {
		return true
	}
	c, divisor := answered, int32(1)
	if key.Denied {
		c = denied
	}
	if level > 0 {
		divisor = 4
	}
	type nameQuota struct {
		class  *class
		level  int
		limit  int32
		source flows.ID
		domain string
	}
	quotas := []nameQuota{
		{c, level, namesOfParent, key.SourceID, parent}, {c, level, namesOfSite, key.SourceID, site},
		{c, level, namesOfSource, key.SourceID, ""}, {c, level, namesInTotal, 0, ""},
	}
	for _, q := range quotas {
		if t.used[maphash.Comparable(seed, q)] >= q.limit/divisor {
			return false
		}
	}
	for _, q := range quotas {
		t.used[maphash.Comparable(seed, q)]++
	}
	t.used[namesKey(key)] = 1
	return true
}

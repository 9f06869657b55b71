package lookup

import (
	"math"
	"slices"
)

// Unknown has the fields of a Flow whose values are only assumed.
type Unknown struct {
	Mark     uint32 // bits
	UID, TOS bool
}

// Doubt is a foreign rule that changes the route for some value of an unknown field.
type Doubt struct {
	Rule     *Rule
	Selector string // as in ip-rule(8)
}

// Doubts returns the foreign rules that make the result w of a Lookup uncertain. It repeats the lookup with values that
// match each rule and with values that do not.
func (k *Kernel) Doubts(f Flow, unknown Unknown, w *Result) (out []Doubt, err error) {
	rules, err := k.Rules(f.To)
	if err != nil {
		return nil, err
	}
	f, differs := queryFor(rules, f)
	if differs != nil {
		out = append(out, Doubt{differs, "ipproto"})
	}
	for _, r := range rules {
		if !r.Foreign() {
			continue
		}
		if labelled := *r; r.other == "flowlabel" {
			if labelled.other, labelled.invert = "", false; labelled.matches(f) {
				out = append(out, Doubt{r, r.other})
			}
		}
		selector, variants := r.variants(f, unknown)
		for _, v := range variants {
			other, err := k.route(v)
			if err != nil {
				return nil, err
			}
			if other.errno != w.errno || other.table != w.table || other.Route != w.Route {
				out = append(out, Doubt{r, selector})
				break
			}
		}
	}
	return out, nil
}

// variants returns flows that differ from f in unknown fields, and for which the rule has the opposite result.
func (r *Rule) variants(f Flow, unknown Unknown) (selector string, out []Flow) {
	inside := f
	vary := func(name string, change func(*Flow)) {
		v := f
		change(&v)
		selector, out = name, append(out, v)
	}
	if unknown.TOS && r.tosMask != 0 {
		inside.TOS = r.tos
		vary("tos", func(v *Flow) { v.TOS = ^r.tos & r.tosMask })
	}
	if unknown.UID && r.uids != nil {
		inside.UID = r.uids[0]
		vary("uidrange", func(v *Flow) { v.UID = (r.uids[1] + 1) % math.MaxUint32 })
	}
	if open := unknown.Mark & r.mask; open != 0 {
		inside.Mark = f.Mark&^open | r.Mark&open
		vary("fwmark", func(v *Flow) { v.Mark ^= open & -open })
	}
	return selector, slices.DeleteFunc(append(out, inside), func(v Flow) bool { return r.matches(v) == r.matches(f) })
}

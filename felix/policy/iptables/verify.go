package iptables

import (
	"context"
	"errors"
	"fmt"
)

// Limits of asking iptables-restore -C: it compares with each rule of the chain, so that
// a chain of n rules costs n*n; and every wrong rule costs one more call.
const (
	maxChecked = 200
	maxWrong   = 16
)

// sighting is a rule of ours as iptables-save printed it.
type sighting struct {
	chain string
	rules int // in its chain
	text  string
	clear func() // clears its mark
}

// verify clears the mark of every rule of ours that is not what its mark says, so that it
// is written again. Most rules are printed as we wrote them, or as they were when last
// they were right; the others iptables compares itself, by a transaction of -C commands,
// which changes nothing. In chains of more than maxChecked rules the mark is believed the
// first time a rule is seen.
func (r *Reconciler) verify(ctx context.Context, t *table, now *actual) error {
	wanted := t.wantedLines()
	seen := now.sightings(wanted)
	canon := make(map[string]string, len(seen))
	var unsure []string
	for digest, at := range seen {
		right, known := t.canon[digest]
		same := true
		for _, s := range at {
			if s.text == wanted[digest].text {
				right, known = s.text, true
			}
			same = same && s.text == at[0].text
		}
		switch {
		case known:
			for _, s := range at {
				if s.text == right {
					canon[digest] = right
				} else {
					s.clear()
				}
			}
		case !same: // two printings of one rule: at least one is wrong
			clearAll(at)
		case at[0].rules > maxChecked:
			canon[digest] = at[0].text
		default:
			unsure = append(unsure, digest)
		}
	}
	if err := r.compare(ctx, t, unsure, wanted, seen, canon); err != nil {
		return err
	}
	t.canon = canon
	return nil
}

// wantedLines are the rules that a table may hold, by digest.
func (t *table) wantedLines() map[string]line {
	wanted := map[string]line{}
	know := func(lines []line) {
		for _, l := range lines {
			wanted[l.digest] = l
		}
	}
	for _, c := range t.want {
		know(c.lines)
		know(c.fallback)
	}
	for _, c := range t.good {
		know(c.lines)
	}
	for _, h := range t.hooks {
		know(h.all())
	}
	return wanted
}

// sightings are the rules with the mark of a wanted one, by digest. The texts of rules in own chains are
// dropped: nothing else needs them.
func (now *actual) sightings(wanted map[string]line) map[string][]sighting {
	seen := map[string][]sighting{}
	for name, c := range now.chains {
		for i := range c.rules {
			a := &c.rules[i]
			if _, ok := wanted[a.digest]; ok && a.digest != "" {
				seen[a.digest] = append(seen[a.digest], sighting{name, len(c.rules), a.text, func() { a.digest = "" }})
			}
			a.text = ""
		}
	}
	for name, f := range now.foreign {
		for i := range f.hooks {
			a := &f.hooks[i]
			if _, ok := wanted[a.digest]; ok {
				_, rest := cutMark(split(a.spec))
				seen[a.digest] = append(seen[a.digest], sighting{name, f.rules, join(rest), func() { a.digest = "" }})
			}
		}
	}
	return seen
}

func clearAll(at []sighting) {
	for _, s := range at {
		s.clear()
	}
}

// compare has iptables itself compare the rules whose digests are given: canon learns the text of those
// that are right, the marks of the others are cleared. One call tells the first rule that is wrong;
// after maxWrong of them all that are left count as wrong.
func (r *Reconciler) compare(ctx context.Context, t *table, digests []string, wanted map[string]line, seen map[string][]sighting, canon map[string]string) error {
	for wrong := 0; len(digests) > 0; {
		text := []byte("*" + string(t.name) + "\n")
		for _, d := range digests {
			text = append(text, "-C "+seen[d][0].chain+" "+wanted[d].spec()+"\n"...)
		}
		err := r.restore(ctx, append(text, "COMMIT\n"...))
		passed := len(digests)
		var no *RestoreError
		if errors.As(err, &no) && !no.Temporary() {
			if len(no.Lines) == 0 || wrong == maxWrong {
				passed = 0
			} else {
				passed = min(no.Lines[0]-2, len(digests)-1)
			}
		} else if err != nil {
			return fmt.Errorf("comparing rules: %w", err)
		}
		for _, d := range digests[:passed] {
			canon[d] = seen[d][0].text
		}
		digests = digests[passed:]
		if len(digests) == 0 {
			return nil
		}
		wrong++
		bad := digests[:1]
		if len(no.Lines) == 0 || wrong > maxWrong {
			bad = digests
		}
		for _, d := range bad {
			clearAll(seen[d])
		}
		digests = digests[len(bad):]
	}
	return nil
}

package iptables_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/iptables"
)

func TestFlushDuringRound(t *testing.T)      { fakes(t, iptables.IPv4, flushDuringRound) }
func TestFlushDuringRound_Slow(t *testing.T) { kernels(t, iptables.IPv4, flushDuringRound) }

// flushDuringRound empties the table just before each transaction of a round in turn. The round also isolates a
// refused chain. It must end with all other rules in the kernel, and must blame only that chain (I2, I5).
func flushDuringRound(t *testing.T, r *rig) {
	rec, _ := r.start(t)
	rec.Set(iptables.Filter, sample())
	wait(t, rec)
	for position, flushed := 1, true; flushed; position++ {
		flushed = false
		transactions := 0
		r.kernel.mu.Lock()
		r.kernel.breakIt = func(script []byte, run func() error) error {
			if bytes.Contains(script, []byte("\n-C ")) {
				return run()
			}
			r.kernel.mu.Lock()
			if transactions++; transactions == position {
				flushed = true
				if err := r.foreign(flushScript(r.dump(iptables.Filter))); err != nil {
					t.Error(err)
				}
			}
			r.kernel.mu.Unlock()
			return run()
		}
		r.kernel.mu.Unlock()

		state := sample()
		state.Chains[0].Rules = append(state.Chains[0].Rules, rule("-j cali-a"))
		state.Chains = append(state.Chains, chain("cali-bad", "-m nosuch --x -j ACCEPT"))
		rec.Set(iptables.Filter, state)
		err := waitErr(t, rec)
		r.kernel.mu.Lock()
		r.kernel.breakIt = nil
		r.kernel.mu.Unlock()
		if err == nil || strings.Count(err.Error(), "table filter") != 1 || !strings.Contains(err.Error(), "chain cali-bad:") {
			t.Fatalf("flush before transaction %d: got %v, want only the refusal of cali-bad", position, err)
		}
		poll.Until(t, "the rules are back", func() bool {
			return len(r.chain(iptables.Filter, "cali-OUTPUT")) == 4 && len(r.chain(iptables.Filter, "OUTPUT")) == 2
		})
		rec.Set(iptables.Filter, sample())
		poll.Succeeds(t, func() error { return waitErr(t, rec) })
	}
}

// flushScript returns the transaction that removes the hooks in OUTPUT, and all of Causeway's chains in a dump.
func flushScript(dump string) string {
	flush, remove := "*filter\n-F OUTPUT\n", ""
	for line := range strings.Lines(dump) {
		if strings.HasPrefix(line, ":cali") {
			name := strings.Fields(line[1:])[0]
			flush, remove = flush+"-F "+name+"\n", remove+"-X "+name+"\n"
		}
	}
	return flush + remove + "COMMIT\n"
}

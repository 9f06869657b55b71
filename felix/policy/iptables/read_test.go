package iptables_test

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// filterReads counts the outputs of iptables-save that contain the filter table.
type filterReads struct {
	iptables.Kernel
	count atomic.Int64
	after func() // runs once after the next such output; optional
}

func (k *filterReads) Save(ctx context.Context, table iptables.Table) ([]byte, error) {
	text, err := k.Kernel.Save(ctx, table)
	if bytes.Contains(text, []byte("*filter\n")) {
		k.count.Add(1)
		if k.after != nil {
			k.after()
			k.after = nil
		}
	}
	return text, err
}

// startWithOptionalTables programs the tables of a node without host endpoints and natOutgoing.
func startWithOptionalTables(t *testing.T, b iptables.Backend) (*rig, *iptables.Reconciler, *filterReads) {
	r := fakeRig(iptables.IPv4, b)
	reads := &filterReads{Kernel: r.kernel.Kernel}
	r.kernel.Kernel = reads
	rec, _ := r.start(t)
	rec.Set(iptables.Mangle, iptables.TableState{IfThere: true})
	rec.Set(iptables.NAT, iptables.TableState{IfUsed: true})
	rec.Set(iptables.Filter, iptables.TableState{
		Chains: []iptables.Chain{chain("cali-a", "-j DROP")},
		Hooks:  []iptables.Hook{hook("FORWARD", "-j cali-a")},
	})
	wait(t, rec)
	synctest.Wait()
	return r, rec, reads
}

// Policy changes wait for a resync, and the filter table is most of its work.
func TestResyncReadsFilterOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, rec, reads := startWithOptionalTables(t, iptables.NFT)
		for range 2 { // the second resync must not reuse the dump of the first
			reads.count.Store(0)
			rec.PokeResync()
			synctest.Wait()
			if got := reads.count.Load(); got != 1 {
				t.Fatalf("a resync read the filter table %d times, want 1", got)
			}
		}
	})
}

// A write that fails because the dump is outdated is followed by a new read, in the same round.
func TestOutdatedDump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rec, reads := startWithOptionalTables(t, iptables.Legacy)
		want := r.chain(iptables.Filter, "FORWARD")
		r.must(t, "*filter\n-F FORWARD\nCOMMIT\n")
		reads.after = func() {
			if err := r.foreign("*filter\n-F cali-a\n-X cali-a\nCOMMIT\n"); err != nil {
				t.Error(err)
			}
		}
		rec.PokeResync()
		synctest.Wait()
		if got := r.chain(iptables.Filter, "FORWARD"); !slices.Equal(got, want) {
			t.Errorf("FORWARD has %q, want %q: %v", got, want, rec.Status().Err)
		}
	})
}

// Connections that passed during a flush must be evaluated again, also if the repair shares a round with a change.
func TestRepairWithAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repairs atomic.Int64
		r := fakeRig(iptables.IPv4, iptables.Legacy)
		r.healed = func() { repairs.Add(1) }
		rec, _ := r.start(t)
		rec.Set(iptables.Filter, iptables.TableState{
			Chains: []iptables.Chain{chain("cali-a", "-j DROP")},
			Hooks:  []iptables.Hook{hook("FORWARD", "-j cali-a")},
		})
		wait(t, rec)
		rec.PokeResync()
		synctest.Wait()
		rec.Update(iptables.Filter, []iptables.Chain{chain("cali-b", "-j DROP")}, nil)
		wait(t, rec)
		if repairs.Load() != 0 {
			t.Fatal("a change alone counts as a repair")
		}
		r.must(t, "*filter\n-F FORWARD\n-F cali-a\n-X cali-a\nCOMMIT\n")
		rec.Update(iptables.Filter, []iptables.Chain{chain("cali-b", "-j cali-a")}, nil)
		wait(t, rec)
		if len(r.chain(iptables.Filter, "FORWARD")) == 0 || repairs.Load() == 0 {
			t.Errorf("FORWARD has %q after %d reported repairs", r.chain(iptables.Filter, "FORWARD"), repairs.Load())
		}
	})
}

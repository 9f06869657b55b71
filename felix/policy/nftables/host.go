package nftables

import (
	"context"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// Host is the kernel of a network namespace. It is written and read over netlink.
type Host struct {
	within func(func() error) error

	edit sync.Mutex
	conn *nft.Writer // nil: there is none
}

// NewHost makes the Host of the namespace that its methods are called in.
func NewHost() *Host { return &Host{within: func(f func() error) error { return f() }} }

// Within makes a Host of another namespace: enter runs a function on a thread there.
func (h *Host) Within(enter func(func() error) error) *Host { return &Host{within: enter} }

// Run applies a transaction.
func (h *Host) Run(ctx context.Context, script string) error {
	return h.within(func() error { return nft.Run(ctx, script) })
}

// Read returns what stands in the table.
func (h *Host) Read(ctx context.Context) (State, error) { return h.ReadExcept(ctx, nil) }

// ReadExcept is Read without the members of some sets.
func (h *Host) ReadExcept(_ context.Context, sets map[string]bool) (s State, err error) {
	err = h.within(func() error {
		return nft.With(func(conn *nft.Conn) (err error) {
			s, err = readState(conn, sets)
			return err
		})
	})
	return s, err
}

// Members implements Kernel.
func (h *Host) Members(_ context.Context, set string) (keys []string, err error) {
	err = h.within(func() error {
		return nft.With(func(conn *nft.Conn) error {
			elements, err := conn.ScanElements(policyTable, set)
			for _, e := range elements {
				keys = append(keys, string(e.Key)+string(e.KeyEnd))
			}
			return err
		})
	})
	slices.Sort(keys)
	return slices.Compact(keys), err
}

// Count hands over how much each rule of a chain has met; of all chains where it is empty.
func (h *Host) Count(_ context.Context, chain string, f func(chain, comment string, packets, bytes uint64)) error {
	return h.within(func() error { return nft.With(func(conn *nft.Conn) error { return eachRule(conn, chain, f) }) })
}

// Watch tells of transactions that touch the table.
func (h *Host) Watch(ctx context.Context, lost func(), changed func(Change)) error {
	var subscription *nft.Subscription
	if err := h.within(func() (err error) {
		subscription, err = nft.Subscribe(16 << 20) // the agent's start causes a notification for each member of a set
		return err
	}); err != nil {
		return err
	}
	lost()
	var tx transaction
	each := func(n nft.Notification) {
		if c, done := tx.take(n); done {
			changed(c)
		}
	}
	return subscription.Run(ctx, each, func() {
		tx = transaction{}
		lost()
	})
}

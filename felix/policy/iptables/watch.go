package iptables

import (
	"context"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// Watch listens to the kernel's nf_tables events. The legacy backend has none.
func (h *Host) Watch(ctx context.Context, ready func(), changed func([]Change)) error {
	_, b, err := h.open(ctx)
	if err != nil {
		return err
	}
	if b != NFT {
		return ErrUnwatchable
	}
	var subscription *nft.Subscription
	if err := h.in(func() (err error) {
		subscription, err = nft.Subscribe(4 << 20) // a table of thousands of rules causes a notification for each
		return err
	}); err != nil {
		return err
	}
	ready()
	var batch events
	each := func(n nft.Notification) {
		if done := batch.take(h.family, n); len(done) > 0 && !h.child(batch.sender) {
			changed(done)
		}
	}
	return subscription.Run(ctx, each, func() {
		batch = events{}
		changed([]Change{{}})
	})
}

// events collects the messages of one transaction, which the kernel ends with NEWGEN.
type events struct {
	seen   map[Change]bool
	sender uint32 // netlink port of who did it: the process id of an iptables program
}

// take returns what the transaction touched when m ends it.
func (e *events) take(family Family, m nft.Notification) []Change {
	if m.EndsTransaction() {
		var out []Change
		for c := range e.seen {
			out = append(out, c)
		}
		e.seen = nil
		return out
	}
	nfproto := nft.IP
	if family == IPv6 {
		nfproto = nft.IP6
	}
	if m.Family != nfproto {
		return nil
	}
	c := Change{Table: Table(m.Text(unix.NFTA_TABLE_NAME))} // also NFTA_CHAIN_TABLE and NFTA_RULE_TABLE
	switch m.Type {
	case unix.NFT_MSG_NEWTABLE, unix.NFT_MSG_DELTABLE:
	case unix.NFT_MSG_NEWCHAIN, unix.NFT_MSG_DELCHAIN:
		c.Chain = m.Text(unix.NFTA_CHAIN_NAME)
	case unix.NFT_MSG_NEWRULE, unix.NFT_MSG_DELRULE:
		c.Chain = m.Text(unix.NFTA_RULE_CHAIN)
	default:
		return nil
	}
	if e.seen == nil {
		e.seen = map[Change]bool{}
	}
	e.seen[c] = true
	e.sender = m.Port
	return nil
}

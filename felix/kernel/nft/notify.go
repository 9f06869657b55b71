package nft

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
)

// Notification is a message of the group NFNLGRP_NFTABLES. The kernel sends one for each object that a transaction
// changes, and then NFT_MSG_NEWGEN.
type Notification struct {
	Type       uint8 // NFT_MSG_*
	Family     Family
	Port       uint32 // of the socket that sent the transaction
	Attributes []byte // valid until the callback returns
}

// EndsTransaction reports whether n is the last notification of its transaction.
func (n Notification) EndsTransaction() bool { return n.Type == unix.NFT_MSG_NEWGEN }

// InTable reports whether n is about a table or an object in it. It runs for each change of kube-proxy, and so reads only
// the table's name, which is attribute 1 of every message but NFT_MSG_NEWGEN.
func (n Notification) InTable(t Table) bool {
	if n.EndsTransaction() || n.Family != t.Family {
		return false
	}
	return string(n.text(unix.NFTA_TABLE_NAME)) == t.Name
}

// Text returns a string attribute, or "" if it is missing.
func (n Notification) Text(attribute uint16) string { return string(n.text(attribute)) }

func (n Notification) text(attribute uint16) []byte {
	for typ, value := range nlmsg.Attributes(n.Attributes) {
		if typ == attribute {
			return bytes.TrimRight(value, "\x00")
		}
	}
	return nil
}

// Subscription receives the notifications of all tables.
type Subscription struct{ watcher *nlmsg.Watcher }

// Subscribe starts to queue the notifications of the calling thread's network namespace. The kernel drops those that
// exceed bufferBytes. The caller must call Run, which closes the socket.
func Subscribe(bufferBytes int) (*Subscription, error) {
	w, err := nlmsg.Watch(nlmsg.Config{
		Protocol: unix.NETLINK_NETFILTER,
		Groups:   []uint{unix.NFNLGRP_NFTABLES},
		Receive:  bufferBytes,
		Read:     64 << 10,
	})
	if err != nil {
		return nil, fmt.Errorf("nf_tables events: %w", err)
	}
	return &Subscription{w}, nil
}

// OnlyTables makes the kernel drop the notifications of the tables whose names do not begin with four bytes. It checks
// only the first notification of a datagram, so it can hide a small change in a transaction on several tables.
func (s *Subscription) OnlyTables(prefix [4]byte) error {
	const offsetName = nlmsg.HeaderLen + HeaderLen + unix.SizeofNlAttr
	return s.watcher.Filter(sockfilter.Equal(bpf.LoadAbsolute{Off: offsetName, Size: 4}, binary.BigEndian.Uint32(prefix[:])))
}

// Run calls each for every notification, also for those of the caller's own transactions. It calls lost after the kernel
// has dropped some; the next notification may then be from the middle of a transaction. Run returns nil when ctx is
// cancelled.
func (s *Subscription) Run(ctx context.Context, each func(Notification), lost func()) error {
	decode := func(m nlmsg.Message) {
		if m.Type>>8 != unix.NFNL_SUBSYS_NFTABLES || len(m.Body) < HeaderLen {
			return
		}
		each(Notification{Type: uint8(m.Type), Family: Family(m.Body[0]), Port: m.Port, Attributes: m.Body[HeaderLen:]})
	}
	if err := s.watcher.Run(ctx, decode, lost); err != nil {
		return fmt.Errorf("nf_tables events: %w", err)
	}
	return nil
}

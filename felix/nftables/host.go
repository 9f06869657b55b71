package nftables

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
	"sigs.k8s.io/knftables"

	"github.com/causeway-net/causeway/felix/nftables/nft"
)

// Host is the kernel of a network namespace. It is written and read over netlink.
type Host struct {
	within func(func() error) error

	edit sync.Mutex
	conn *editor // nil: there is none
}

// NewHost makes the Host of the namespace that its methods are called in.
func NewHost() *Host { return &Host{within: func(f func() error) error { return f() }} }

// Within makes a Host of another namespace: enter runs a function on a thread there.
func (h *Host) Within(enter func(func() error) error) *Host { return &Host{within: enter} }

// NewTransaction begins a transaction on the table.
func (h *Host) NewTransaction() *knftables.Transaction { return policyTable.NewTransaction() }

// Run applies a transaction.
func (h *Host) Run(ctx context.Context, tx *knftables.Transaction) error {
	return h.within(func() error { return nft.Run(ctx, tx.String()) })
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

// Members returns the keys of a set.
func (h *Host) Members(_ context.Context, set string) ([]string, error) {
	c := content{members: map[string]string{}}
	err := h.within(func() error { return nft.With(func(conn *nft.Conn) error { return readMembers(conn, set, &c) }) })
	return slices.Sorted(maps.Keys(c.members)), err
}

// Count hands over how much each rule of a chain has met; of all chains where it is empty.
func (h *Host) Count(_ context.Context, chain string, f func(chain, comment string, packets, bytes uint64)) error {
	return h.within(func() error { return nft.With(func(conn *nft.Conn) error { return eachRule(conn, chain, f) }) })
}

// Watch tells of transactions that touch the table.
func (h *Host) Watch(ctx context.Context, lost func(), changed func(Change)) error {
	var sock *os.File
	if err := h.within(func() (err error) {
		sock, err = listen()
		return err
	}); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { sock.Close() })()
	defer sock.Close()
	lost()
	var (
		buf = make([]byte, 64<<10)
		tx  transaction
	)
	for {
		n, err := sock.Read(buf)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, syscall.ENOBUFS): // the kernel had to drop some
			tx = transaction{}
			lost()
			continue
		case err != nil:
			return fmt.Errorf("nf_tables events: %w", err)
		}
		msgs, err := syscall.ParseNetlinkMessage(buf[:n])
		if err != nil {
			return fmt.Errorf("nf_tables events: %w", err)
		}
		for _, m := range msgs {
			if c, done := tx.take(m); done {
				changed(c)
			}
		}
	}
}

// listen opens a socket that the kernel tells of all changes of tables.
func listen() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	// A start of ours is told member by member.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 16<<20)
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)}); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("bind", err)
	}
	return os.NewFile(uintptr(fd), "nf_tables events"), nil
}

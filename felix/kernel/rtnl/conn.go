package rtnl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Conn reads and writes the objects of one feature. Only Damages is safe for concurrent use.
//
// Most features call only Sync. A feature that plans its objects incrementally calls Read and Write.
type Conn struct {
	// Links has the interface indexes of the feature's links, by name.
	Links map[string]int

	socket *nlmsg.Socket
}

// Open opens a Conn without links.
func Open() (*Conn, error) {
	// With strict checking the kernel filters a dump by table, which saves a dump of the main table.
	socket, err := nlmsg.Open(nlmsg.Config{
		Protocol: unix.NETLINK_ROUTE, Send: 1 << 16, Receive: 1 << 20, Read: 1 << 16, Options: []int{unix.NETLINK_GET_STRICT_CHK},
	})
	if err != nil {
		return nil, err
	}
	return &Conn{socket: socket}, nil
}

// Close closes the socket. The objects stay in the kernel (I3).
func (c *Conn) Close() { c.socket.Close() }

// Damages reports whether a notification is about a route of the scope that another socket has changed, or about a
// deleted rule of the scope. A rule's notification lacks the socket, so the feature's own deletions count too.
func (c *Conn) Damages(s Scope, change drift.Change) bool {
	switch change.Kind {
	case drift.Route:
		return s.HasTable(change.Table) && change.Port != c.socket.Port
	case drift.Rule:
		return change.Deleted && (s.HasTable(change.Table) || s.MainMark != 0 && change.Table == unix.RT_TABLE_MAIN)
	}
	return false
}

// Read returns the objects in the kernel.
func (c *Conn) Read(s Scope) ([]Object, error) {
	rules, rulesErr := Rules(s)
	routes, routesErr := c.Routes(s)
	neighbours, neighboursErr := c.neighbours(s)
	return slices.Concat(rules, routes, neighbours), errors.Join(rulesErr, routesErr, neighboursErr)
}

// Sync makes want the whole content of the scope.
func (c *Conn) Sync(s Scope, want []Object) error {
	have, err := c.Read(s)
	if err != nil {
		return err
	}
	return c.Write(Diff(have, want), nil)
}

// Diff returns the additions in the order of want, followed by the removals in the order of have.
func Diff(have, want []Object) (out []Change) {
	stale := make(map[Object]Object, len(have))
	for _, o := range have {
		stale[o.Key()] = o
	}
	for _, o := range want {
		if old := stale[o.Key()]; old != o {
			out = append(out, Change{old, o})
		}
		delete(stale, o.Key())
	}
	for _, o := range have {
		if stale[o.Key()] != nil {
			out = append(out, Change{Old: o})
		}
	}
	return out
}

// Write applies changes in order, and calls done with the index of each successful one. done may be nil. Write continues
// after an error, and returns the first.
func (c *Conn) Write(changes []Change, done func(int)) (first error) {
	failures := 0
	for i, change := range changes {
		if err := c.apply(change); err != nil {
			first = cmp.Or(first, err)
			failures++
		} else if done != nil {
			done(i)
		}
	}
	if failures > 1 {
		return fmt.Errorf("%d changes failed, the first: %w", failures, first)
	}
	return first
}

func (c *Conn) apply(change Change) error {
	if change.New != nil {
		// Only the addition of a rule fails with EEXIST.
		if err := change.New.add(c); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("add %s: %w", change.New, err)
		}
		return nil
	}
	if err := change.Old.remove(c); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("remove %s: %w", change.Old, err)
	}
	return nil
}

// Remove deletes the rules and then the routes of a scope, and returns their number.
func Remove(s Scope) (n int, err error) {
	c, err := Open()
	if err != nil {
		return 0, err
	}
	defer c.Close()
	have, readErr := c.Read(s)
	err = c.Write(Diff(have, nil), func(int) { n++ })
	return n, errors.Join(readErr, err)
}

var errNoLink = errors.New("its link is missing")

// linkName returns the name of one of the feature's links, or OtherLink.
func (c *Conn) linkName(index int) string {
	for name, i := range c.Links {
		if i == index {
			return name
		}
	}
	return OtherLink
}

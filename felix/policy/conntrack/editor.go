package conntrack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// Operation is a change of one entry.
type Operation uint8

// The operations. Those that change an entry do nothing if it is gone.
const (
	Create  Operation = iota // create the entry, unless one of its tuples is in use
	Replace                  // delete the entries that have one of its tuples, and create it
	Update                   // set state, timeout and mark
	Loosen                   // stop the checks of the TCP window
	Extend                   // Loosen, and set the timeout
	Delete                   // delete the entry that has its original tuple

	get
	deleteOrig
	deleteReply
)

// Edit is an operation with its entry.
type Edit struct {
	Do Operation
	Entry
}

// Editor reads and writes whole entries. It is not safe for concurrent use.
type Editor struct{ socket *socket }

// Editor opens an Editor.
func (t *Table) Editor() (*Editor, error) {
	s, err := t.open()
	if err != nil {
		return nil, err
	}
	return &Editor{s}, nil
}

// Close closes the socket.
func (ed *Editor) Close() { ed.socket.Close() }

// Lookup returns, for each entry, the kernel's entry that matches its original tuple in either direction, or nil.
func (ed *Editor) Lookup(ctx context.Context, entries []Entry) ([]*Entry, error) {
	out := make([]*Entry, len(entries))
	err := ed.Visit(ctx, entries, func(i int, f *Flow) {
		entry, _ := f.Entry() // the tuples are always set
		out[i] = &entry
	})
	return out, err
}

// Visit is Lookup with a call for each flow that exists. each must not keep the Flow, and must not use the Editor.
func (ed *Editor) Visit(ctx context.Context, entries []Entry, each func(i int, f *Flow)) error {
	encode := func(e *encoder, seq uint32, i int) { e.edit(seq, get, &entries[i]) }
	found := func(i int, body []byte) error {
		var f Flow
		if err := f.parse(body); err != nil {
			return err
		}
		each(i, &f)
		return nil
	}
	// The kernel refuses a malformed tuple again when it is written.
	return ed.socket.commands(ctx, len(entries), encode, found, func(int, error) {})
}

// Apply runs the edits in order. It returns the number of failed edits, and one of their errors.
func (ed *Editor) Apply(ctx context.Context, edits []Edit) (failed int, err error) {
	// One system call carries the three messages of a Replace, so that the connection has no entry only briefly.
	for part := range slices.Chunk(edits, burst/3) {
		n, cause := ed.applyBurst(ctx, part)
		failed += n
		err = cmp.Or(err, cause)
	}
	return failed, err
}

func (ed *Editor) applyBurst(ctx context.Context, edits []Edit) (failed int, err error) {
	for try := 1; len(edits) > 0; try++ {
		var steps []Edit
		for _, x := range edits {
			if x.Do == Replace {
				steps = append(steps, Edit{deleteReply, x.Entry}, Edit{deleteOrig, x.Entry})
			}
			steps = append(steps, x)
		}
		var repeat []Edit
		encode := func(e *encoder, seq uint32, i int) { e.edit(seq, steps[i].Do, &steps[i].Entry) }
		refused := func(i int, cause error) {
			x := steps[i]
			exists := errors.Is(cause, unix.EEXIST)
			switch {
			case x.Do == deleteOrig, x.Do == deleteReply: // the creation then fails too, if it matters
			case errors.Is(cause, unix.ENOENT), exists && x.Do == Create:
			case exists && try < again: // a packet has created an entry after the deletion
				repeat = append(repeat, x)
			default:
				failed++
				err = fmt.Errorf("conntrack entry of %s: %w", x.Flow(), cause)
			}
		}
		if err := ed.socket.commands(ctx, len(steps), encode, nil, refused); err != nil {
			return failed + len(edits), fmt.Errorf("writing conntrack entries: %w", err)
		}
		edits = repeat
	}
	return failed, err
}

// edit appends one message.
func (e *encoder) edit(seq uint32, do Operation, x *Entry) {
	command, flags := uint8(cmdNew), uint16(0)
	switch do {
	case get:
		command = cmdGet
	case Delete, deleteOrig, deleteReply:
		command = cmdDelete
	case Create, Replace:
		flags = unix.NLM_F_CREATE | unix.NLM_F_EXCL
	}
	at := e.begin(command, flags, seq, x.Flow().family())
	defer e.End(at)
	if do == deleteReply && !x.OneWay {
		e.tuple(attrReply, x, x.Destination, x.ReplyTo)
		return
	}
	e.tuple(attrOrig, x, x.Source, x.First)
	switch do {
	case Create, Replace:
		// The kernel translates packets only if it has derived the reply tuple from NAT attributes.
		e.tuple(attrReply, x, x.First, x.Source)
		if x.DNAT() || x.SNAT() {
			e.nat(attrDestinationNAT, x.Destination)
			e.nat(attrSourceNAT, x.ReplyTo) // without it, a tuple in use would get another port
		}
		e.state(x)
	case Update:
		e.state(x)
	case Extend:
		e.Big32(attrTimeout, x.Timeout)
		fallthrough
	case Loosen:
		e.protoInfo(attrProtoInfoTCP, func() { e.tcpFlags(tcpLiberal) })
	}
}

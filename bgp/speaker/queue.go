// Upstream defect: GoBGP v3.37.0, internal/pkg/table/message.go, packerV4.pack, fills an UPDATE with prefixes according to
// the attributes' Len. That is too small after PrependAsn, and does not include the AS4_PATH for a peer without four-octet AS
// numbers. The sender (pkg/server/fsm.go, sendMessageloop) then drops the message. If a single route does not fit, GoBGP
// drops it or panics, and the peer keeps the previous route. Tests: bgp/gobgp.TestManyRoutes, TestUnsendable.

package speaker

import (
	"net"
	"reflect"
	"slices"
	"unsafe"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// sendQueue passes the paths of one established session from GoBGP's queue to its sender. It corrects the length that
// GoBGP packs them by, and replaces a path that fits no message by its withdrawal (RFC 4271, section 9.2).
type sendQueue struct {
	encoding encoding
	closed   func() bool // the connection is closed
	// report records whether a path fits a message. It is first called for a path that does not.
	report   func(nlri bgp.AddrPrefixInterface, id uint32, fits bool)
	reported bool
}

// outgoingPath lists the methods of *table.Path that the queue needs.
type outgoingPath interface {
	tablePath
	GetNexthop() net.IP
	IsEOR() bool
}

// install puts q behind fsm.outgoingCh. It must run in the server goroutine, after GoBGP has created that channel for the
// established session, and before it starts the sender. The queue's goroutine ends when GoBGP closes the channel.
func (q *sendQueue) install(fsm reflect.Value) {
	q.encoding.twoOctetAS = unexported(fsm, "twoByteAsTrans").Bool()
	q.encoding.options = unexported(fsm, "marshallingOptions").Interface().(*bgp.MarshallingOption)
	field := unexported(fsm, "outgoingCh")
	in := field.Interface().(interface{ Out() <-chan any }).Out()
	out := make(chan any)
	replacement := reflect.New(field.Type().Elem())
	replacement.Elem().Set(field.Elem())
	unexported(replacement, "output").Set(reflect.ValueOf(out))
	field.Set(replacement)
	go func() {
		defer close(out)
		for item := range in {
			if !q.closed() { // else GoBGP discards the backlog, and its server goroutine waits for that
				q.correctAll(item)
			}
			out <- item
		}
	}()
}

// correctAll changes the paths of an *fsmOutgoingMsg. It ignores the item that stops the sender.
func (q *sendQueue) correctAll(item any) {
	msg := reflect.ValueOf(item)
	if msg.Kind() != reflect.Pointer {
		return
	}
	field := msg.Elem().FieldByName("Paths")
	// Other sessions may share the list.
	paths := reflect.AppendSlice(reflect.Zero(field.Type()), field)
	for i := range paths.Len() {
		path := paths.Index(i)
		path.Set(reflect.NewAt(path.Type().Elem(), unsafe.Pointer(q.correct(path))))
	}
	field.Set(paths)
}

// correct returns the *table.Path that is sent in place of v.
func (q *sendQueue) correct(v reflect.Value) pathPointer {
	pointer := pathPointer(v.UnsafePointer())
	path := v.Interface().(outgoingPath)
	if path.IsEOR() {
		return pointer
	}
	nlri := path.GetNlri()
	if v.Elem().FieldByName("IsWithdraw").Bool() {
		q.record(nlri, true)
		return pointer
	}
	attributes := path.GetPathAttrs()
	fits, uncounted := q.encoding.measure(nlri, path.GetNexthop(), attributes)
	q.record(nlri, fits)
	if !fits {
		return clonePath(pointer, true)
	}
	i := slices.IndexFunc(attributes, func(a bgp.PathAttributeInterface) bool { return a.GetType() == bgp.BGP_ATTR_TYPE_AS_PATH })
	if uncounted == 0 || i < 0 {
		return pointer
	}
	// Len reads the field Length, and Serialize ignores it.
	asPath := *attributes[i].(*bgp.PathAttributeAsPath)
	asPath.Length += uint16(uncounted)
	pointer = clonePath(pointer, false)
	setPathAttr(pointer, &asPath)
	return pointer
}

func (q *sendQueue) record(nlri bgp.AddrPrefixInterface, fits bool) {
	if fits && !q.reported {
		return
	}
	q.reported = true
	var id uint32
	if q.encoding.addPath(nlri) {
		id = nlri.PathLocalIdentifier()
	}
	q.report(nlri, id, fits)
}

//go:linkname clonePath github.com/osrg/gobgp/v3/internal/pkg/table.(*Path).Clone
func clonePath(path pathPointer, isWithdraw bool) pathPointer

//go:linkname setPathAttr github.com/osrg/gobgp/v3/internal/pkg/table.(*Path).setPathAttr
func setPathAttr(path pathPointer, a bgp.PathAttributeInterface)

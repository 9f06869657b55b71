package nftables

import (
	"context"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// Edit has members come and go over netlink, in one transaction.
//
// Its socket stays open until the context ends that it was opened with: the kernel lets nobody
// close one before it has freed what transactions took away (nft_rcv_nl_event), 10 ms and more.
func (h *Host) Edit(ctx context.Context, members []Member) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	h.edit.Lock()
	defer h.edit.Unlock()
	if h.conn == nil {
		if err := h.within(func() (err error) { h.conn, err = nft.Open(); return err }); err != nil {
			return err
		}
		context.AfterFunc(ctx, h.disconnect)
	}
	return h.conn.ChangeElements(policyTable, elementChanges(members))
}

func (h *Host) disconnect() {
	h.edit.Lock()
	defer h.edit.Unlock()
	h.conn.Close()
	h.conn = nil
}

// elementChanges joins consecutive members of one set that are all added or all deleted.
func elementChanges(members []Member) (out []nft.ElementChange) {
	for _, m := range members {
		if n := len(out); n == 0 || out[n-1].Set != m.Set || out[n-1].Delete != m.Gone {
			out = append(out, nft.ElementChange{Set: m.Set, Delete: m.Gone})
		}
		last := &out[len(out)-1]
		last.Elements = append(last.Elements, m.element())
	}
	return out
}

// element is the member as a message has it. All our ranges are of concatenations, which have
// both ends in one element.
func (m *Member) element() nft.Element {
	e := nft.Element{Key: []byte(m.Key)}
	if m.Ranges {
		e.Key, e.KeyEnd = []byte(m.Key[:len(m.Key)/2]), []byte(m.Key[len(m.Key)/2:])
	}
	switch {
	case m.Gone || m.Verdict == "":
	case m.Verdict == leave:
		e.Verdict = &nft.Verdict{Code: unix.NFT_RETURN}
	default:
		e.Verdict = &nft.Verdict{Code: unix.NFT_JUMP, Chain: m.Verdict}
	}
	return e
}

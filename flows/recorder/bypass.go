package recorder

import (
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/flows"
)

// AddBypass adds packets that conntrack has not counted to the record of their connection.
func (r *Recorder) AddBypass(b conntrack.Bypass) {
	s := r.session.Load()
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.record(observeBypass(&b, millis()))
	}
}

func observeBypass(b *conntrack.Bypass, now flows.Millis) observation {
	o := observeConnection(b.Flow(), flows.MillisOf(b.Since))
	o.Last = max(now, o.Last)
	o.continued = true
	o.closing = true // the packets have passed, so they keep their verdict if the rules have changed since
	o.began = startOf(&conntrack.Usage{Start: b.Start}, 0)
	o.Answered = true
	o.Packets, o.ReplyPackets = b.Packets[0], b.Packets[1]
	o.Bytes, o.ReplyBytes = b.Bytes[0], b.Bytes[1]
	return o
}

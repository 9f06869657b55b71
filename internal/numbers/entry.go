package numbers

// Kind is a space of numbers.
type Kind string

// The kinds.
const (
	Mark     Kind = "packet mark"
	Table    Kind = "routing table"
	Priority Kind = "rule priority"
	Protocol Kind = "route protocol"
	Zone     Kind = "conntrack zone"
	Group    Kind = "NFLOG group"
	Queue    Kind = "NFQUEUE"
	TCP      Kind = "TCP port"
	UDP      Kind = "UDP port"
)

// Entry is a number, a range of numbers, or the bits of a mark.
type Entry struct {
	Kind    Kind
	First   uint32
	Last    uint32 // 0 unless the entry is a range
	Use     string
	Setting string // changes the number; empty if it is fixed
}

// Overlaps reports whether two entries have a number or a bit in common.
func (e Entry) Overlaps(other Entry) bool {
	switch {
	case e.Kind != other.Kind:
		return false
	case e.Kind == Mark:
		return e.First&other.First != 0
	}
	return e.First <= max(other.First, other.Last) && other.First <= max(e.First, e.Last)
}

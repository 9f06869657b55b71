package wireguard

import "time"

// A path can pass small packets and drop those of the device's MTU without an ICMP error, for example through a switch
// with a smaller MTU. Handshakes and probes then succeed, while the pods' connections stall.

const (
	// sizeStep is the time that a probe of the size test has for its reply.
	sizeStep = 900 * time.Millisecond
	// sizeRounds is how often in sequence a large probe must be lost, and a small one answered, before that is reported.
	sizeRounds = 3
	// sizeRetry is the time between two rounds for a peer that is reported, and sizeInterval for one that passed.
	sizeRetry, sizeInterval = 5 * time.Second, idleTime
	// A peer that carries traffic is tested again after sizeBusy, or after sizePerPeer for each peer of a large cluster.
	sizeBusy, sizePerPeer = 3 * time.Second, 200 * time.Millisecond
)

// sizeTest tracks the probes of the device's MTU to one peer. Each round is a large probe and, if that is lost, a small one.
type sizeTest struct {
	mtu      int // of the last round
	due      time.Time
	sent     int       // the size of the probe that awaits its reply; 0 if there is none
	passed   time.Time // of the last reply to a large probe
	bytes    int64     // sent to the peer before that probe
	failures int       // the rounds in sequence in which only the small probe was answered
}

// replied handles a reply. One to another query can only hide a lost probe, and never causes a report.
func (s *sizeTest) replied(now time.Time) {
	switch s.sent {
	case 0:
	case s.mtu:
		s.failures, s.passed, s.due = 0, now, now.Add(sizeInterval)
	default:
		if s.failures, s.due = s.failures+1, now; s.failed() {
			s.due = now.Add(sizeRetry)
		}
	}
	s.sent = 0
}

// next returns the size of the probe that is due, in bytes, or 0. bytes is the peer's counter of sent bytes.
func (s *sizeTest) next(now time.Time, mtu int, bytes int64, peers int) int {
	if mtu != s.mtu {
		*s = sizeTest{mtu: mtu}
	}
	if !s.passed.IsZero() && bytes > s.bytes+2*int64(mtu) { // more than the last probe
		s.due = earliest(s.due, s.passed.Add(max(sizeBusy, time.Duration(peers)*sizePerPeer)))
	}
	switch {
	case now.Before(s.due):
		return 0
	case s.sent == 0:
		s.sent, s.bytes, s.passed, s.due = mtu, bytes, time.Time{}, now.Add(sizeStep)
	case s.sent == mtu:
		s.sent, s.due = smallProbe, now.Add(sizeStep)
	default: // the peer's agent does not run, or no packet passes
		s.sent, s.failures, s.due = 0, 0, now.Add(maxResync)
	}
	return s.sent
}

func (s *sizeTest) failed() bool { return s.failures >= sizeRounds }

package announce

import (
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// A replica starts on n1 with an address of n2's block, and n2 reads the loan after the notification.
func TestEarlyNotification(t *testing.T) {
	now, l := time.Now(), newListener(t, "n2")
	setBlock := func(lent ...model.Loan) {
		snap := cluster("192.0.2.1", "192.0.2.2")
		snap.Blocks = []model.Block{{CIDR: netip.MustParsePrefix("10.9.1.0/26"), Node: "n2", Lent: lent}}
		l.Set(snap)
		l.deliverEarly(now)
	}
	setBlock()
	l.SetKey(testKey)
	pod := testPod("db-0", "10.9.1.5")
	l.take(seal(appendPod(begin(nil, header{boot: 1, sequence: 1, made: now.UnixMilli(), node: "n1"}), &pod), testKey), addr("192.0.2.1"), now)
	setBlock()
	if got := l.told(); got != "" || l.Trouble() == nil {
		t.Errorf("without the loan: delivered %q, trouble %v", got, l.Trouble())
	}
	setBlock(model.Loan{Addr: pod.Addresses[0], Node: "n1"})
	if got := l.told(); got != "n1 prod/db-0 uid-db-0 [10.9.1.5]" || l.Trouble() != nil {
		t.Errorf("with the loan: delivered %q, trouble %v", got, l.Trouble())
	}
}

func TestStandbyIsNotAnnounced(t *testing.T) {
	l := newListener(t, "n1")
	l.Set(cluster("192.0.2.1", "192.0.2.2"))
	l.SetKey(testKey)
	ep := endpoint("vm", "10.9.0.1")
	l.Announce(ep)
	ep.Standby = true
	l.Announce(ep)
	if n := l.Status().Announced; n != 1 {
		t.Errorf("%d pods announced, want 1", n)
	}
}

package sandbox

import "testing"

func TestNoDAD(t *testing.T) {
	got := NoDAD("address add 10.0.0.1/24 dev a; addr add fd00::1/64 dev a; route add ::/0 dev a\naddress add fe80::1 dev b scope link")
	want := "address add 10.0.0.1/24 dev a; addr add fd00::1/64 dev a nodad; route add ::/0 dev a\naddress add fe80::1 dev b nodad scope link"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

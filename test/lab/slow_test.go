package lab

import (
	"strings"
	"testing"
)

func TestSlowRate(t *testing.T) {
	for _, c := range []struct {
		factor, light string
		rate, want    int
	}{
		{"", "", 1000, 1000},
		{"5", "", 1000, 200},
		{"5", "1", 1000, 20},
		{"5", "1", 10, 1},
	} {
		t.Setenv(SlowVar, c.factor)
		t.Setenv(LightTrafficVar, c.light)
		if got := SlowRate(c.rate); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestSlowRouteRetention(t *testing.T) {
	for _, c := range []struct{ factor, args, want string }{
		{"", "zebra -s 4096 -K 30", "zebra -s 4096 -K 30"},
		{"2.5", "zebra -K 30 -s 4096", "zebra -K 75 -s 4096"},
		{"10", "zebra -s 4096 -K", "zebra -s 4096 -K"},
	} {
		t.Setenv(SlowVar, c.factor)
		args := slowRouteRetention(strings.Fields(c.args))
		if got := strings.Join(args, " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

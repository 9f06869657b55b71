package heap

import (
	"math"
	"testing"
)

func TestLimit(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		live int64
		m    Limit
		want int64
	}{
		{0, Limit{}, math.MaxInt64},
		{10 * mb, Limit{Soft: 512 * mb}, 512 * mb},
		{400 * mb, Limit{Soft: 512 * mb}, 600 * mb},
		{2000 * mb, Limit{Soft: 512 * mb}, 3000 * mb},
		{400 * mb, Limit{Soft: 320 * mb, Ceiling: 512 * mb}, 448 * mb},
		{400 * mb, Limit{Soft: 100 * mb, Ceiling: 104 * mb}, 100 * mb},
	} {
		if got := c.m.above(c.live); got != c.want {
			t.Errorf("live %d, %+v: %d, want %d", c.live, c.m, got, c.want)
		}
	}
}

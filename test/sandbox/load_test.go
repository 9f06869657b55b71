package sandbox

import (
	"testing"
	"testing/synctest"
	"time"
)

func setLoad(t *testing.T, factor float64) {
	before := load
	load = func() float64 { return factor }
	t.Cleanup(func() { load = before })
}

func TestParseLoad(t *testing.T) {
	for loadavg, want := range map[string]float64{
		"0.20 9.00 9.00 1/179 14850\n":  1,
		"5.00 3.17 1.46 2/179 14850\n":  2.5,
		"0.20 0.10 0.10 6/179 14850\n":  3,
		"90.0 3.17 1.46 80/179 14850\n": maxLoad,
		"":                              1,
	} {
		if got := parseLoad(loadavg, 2); got != want {
			t.Errorf("%q on 2 CPUs: got %v, want %v", loadavg, got, want)
		}
	}
}

func TestLoadExtendsOnlyTimeouts(t *testing.T) {
	t.Setenv(SlowVar, "")
	setLoad(t, 3)
	synctest.Test(t, func(t *testing.T) {
		w, checks := Wait{Timeout: 10 * time.Second, Interval: 4 * time.Second}, 0
		err := w.Poll(t.Context(), func() error { checks++; return errPending })
		if want := "timed out after 30s: pending"; checks != 9 || err == nil || err.Error() != want {
			t.Errorf("%d checks and error %v, want 9 and %s", checks, err, want)
		}
		checks = 0
		w.Consistently(t, 10*time.Second, func() error { checks++; return nil })
		if checks != 4 {
			t.Errorf("Consistently made %d checks, want 4", checks)
		}
	})
}

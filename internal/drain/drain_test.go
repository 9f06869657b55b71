package drain

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// record is a Drain that records the calls of Config.Changed.
type record struct {
	*Drain
	changes []Reason
}

func open(t *testing.T, file string, replaced bool) *record {
	t.Helper()
	r := &record{}
	d, err := New(Config{
		Log: slog.New(slog.DiscardHandler), File: file,
		Changed: func(by Reason) { r.changes = append(r.changes, by) }, Replaced: func() bool { return replaced },
	})
	if err != nil {
		t.Fatal(err)
	}
	r.Drain = d
	return r
}

func (r *record) activeReasons() []Reason {
	by, _ := r.Reasons()
	return by
}

// TestReasons checks that a drain lasts until its last reason is cleared, and that Changed is called only at its
// start and end.
func TestReasons(t *testing.T) {
	d := open(t, filepath.Join(t.TempDir(), "drain"), false)
	for range 2 {
		if err := d.SetCommand(true); err != nil {
			t.Fatal(err)
		}
	}
	d.Set(Annotation, true)
	if err := d.SetCommand(false); err != nil {
		t.Fatal(err)
	}
	if got := d.activeReasons(); !slices.Equal(got, []Reason{Annotation}) {
		t.Errorf("reasons %v", got)
	}
	d.Set(Annotation, false)
	d.Set(Annotation, false)
	if want := []Reason{Command, ""}; !slices.Equal(d.changes, want) {
		t.Errorf("Changed was called with %q, want %q", d.changes, want)
	}
}

// TestNextAgent checks that a Command drain survives an agent restart until it is cancelled.
func TestNextAgent(t *testing.T) {
	file := filepath.Join(t.TempDir(), "drain")
	if err := open(t, file, false).SetCommand(true); err != nil {
		t.Fatal(err)
	}
	next := open(t, file, false)
	by, since := next.Reasons()
	if !slices.Equal(by, []Reason{Command}) || since.IsZero() {
		t.Errorf("after a restart: reasons %v since %v", by, since)
	}
	if err := next.SetCommand(false); err != nil {
		t.Fatal(err)
	}
	if got := open(t, file, false).activeReasons(); len(got) != 0 {
		t.Errorf("cancelled, but after a restart the reasons are %v", got)
	}
	if err := open(t, filepath.Join(file, "nowhere"), false).SetCommand(true); err == nil {
		t.Error("a drain that cannot be saved was accepted")
	}
}

// TestShouldWithdraw runs ShouldWithdraw against a fake systemctl.
func TestShouldWithdraw(t *testing.T) {
	const (
		reboot  = "81 reboot.target start waiting\n80 shutdown.target start waiting\n90 causeway.service stop running\n"
		nothing = ""
	)
	for name, c := range map[string]struct {
		jobs     string
		by       []Reason
		replaced bool
		want     bool
	}{
		"upgrade":                           {nothing, nil, true, false},
		"stop":                              {nothing, nil, false, false},
		"reboot":                            {reboot, nil, false, true},
		"reboot of a drained host":          {reboot, []Reason{Command}, true, true},
		"kubelet reports a shutdown":        {nothing, []Reason{Shutdown}, true, true},
		"uninstall":                         {nothing, []Reason{Uninstall}, true, true},
		"upgrade on a drained node":         {nothing, []Reason{Annotation}, true, false},
		"a drained node's container killed": {nothing, []Reason{Command}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			bin := t.TempDir()
			if err := os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\nprintf '%s' '"+c.jobs+"'\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
			d := open(t, filepath.Join(t.TempDir(), "drain"), c.replaced)
			for _, r := range c.by {
				d.Set(r, true)
			}
			if got := d.ShouldWithdraw(); got != c.want {
				t.Errorf("leaves: %v, want %v", got, c.want)
			}
		})
	}
}

func TestParseJobs(t *testing.T) {
	for cgroup, unit := range map[string]string{
		"0::/system.slice/causeway.service\n":                                   "causeway.service",
		"9:name=systemd:/system.slice/causeway.service/speaker\n8:pids:/\n0::/": "causeway.service",
		"0::/\n": "",
		"0::/kubepods.slice/kubepods-pod1.slice/cri-containerd-0123456789abcdef.scope\n": "",
	} {
		if got := service(cgroup); got != unit {
			t.Errorf("%q is of unit %q, want %q", cgroup, got, unit)
		}
	}
	if got := parseJobs("12 causeway.service restart running\n", "causeway.service"); got != (jobs{restart: true}) {
		t.Errorf("restart: %+v", got)
	}
	if got := parseJobs("12 other.service restart running\n13 causeway.service stop running\n\nNo jobs running.\n", "causeway.service"); got != (jobs{}) {
		t.Errorf("others: %+v", got)
	}
}

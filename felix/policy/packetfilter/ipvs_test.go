package packetfilter

import (
	"context"
	"log/slog"
	"os/exec"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/test/sandbox"
)

// modeRecorder is a backend that records each call, and whether the guard table existed then.
type modeRecorder struct{ calls []string }

func (r *modeRecorder) record(call string) {
	if exists, _ := owned.IPVS.Exists(); exists {
		call += " with guard"
	}
	r.calls = append(r.calls, call)
}

func (r *modeRecorder) SetIPVS(on bool) { r.record(map[bool]string{true: "on", false: "off"}[on]) }

func (r *modeRecorder) Written(context.Context) error {
	r.record("written")
	return nil
}

// TestIPVSMode checks that the backend follows kube-proxy's link, and that the guard table exists whenever iptables defers packets.
func TestIPVSMode(t *testing.T) {
	for nftables, want := range map[bool][]string{
		false: {"no link", "on with guard", "link with guard", "off with guard", "written with guard", "no link"},
		true:  {"no link", "on", "link", "off", "no link"},
	} {
		marks, _ := policy.NewMarks(policy.DefaultMarkMask)
		f, err := New(Config{Log: slog.New(slog.DiscardHandler), Policy: &enforcer{}, Marks: marks})
		if err != nil {
			t.Fatal(err)
		}
		backend := &modeRecorder{}
		f.nftables, f.ipvs.backend = nftables, backend
		err = sandbox.Do(sandbox.NetNS(t), func() error {
			defer f.ipvs.guard.Close()
			for _, step := range [][2]string{{"true", "no link"}, {"ip link add kube-ipvs0 type bridge", "link"}, {"ip link delete kube-ipvs0", "no link"}} {
				if err := exec.Command("sh", "-c", step[0]).Run(); err != nil {
					return err
				}
				if err := f.applyIPVS(t.Context(), false); err != nil {
					return err
				}
				backend.record(step[1])
			}
			return nil
		})
		if err != nil || !slices.Equal(backend.calls, want) {
			t.Errorf("nftables %v: %q, %v; want %q", nftables, backend.calls, err, want)
		}
	}
}

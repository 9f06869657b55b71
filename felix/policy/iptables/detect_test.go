package iptables_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// TestDetectInterrupted checks that an interrupted read of the legacy rules does not select nft. The result is final,
// and rules in the wrong backend do not pass a FORWARD policy of DROP in the other one.
func TestDetectInterrupted(t *testing.T) {
	for name, c := range map[string]struct {
		legacySave string
		timeout    time.Duration
		want       iptables.Backend // Auto means an error
	}{
		"a status query times out": {"exec /bin/sleep 600", 500 * time.Millisecond, iptables.Auto},
		"the OOM killer":           {"kill -KILL $$", time.Hour, iptables.Auto},
		"legacy does not work":     {"exit 1", time.Hour, iptables.NFT},
	} {
		dir := t.TempDir()
		for program, script := range map[string]string{"nft-save": "", "nft-restore": "", "legacy-save": c.legacySave, "legacy-restore": ""} {
			if err := os.WriteFile(filepath.Join(dir, "iptables-"+program), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		t.Setenv("PATH", dir)
		ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
		got, err := iptables.Detect(ctx)
		if cancel(); got != c.want || (err != nil) != (c.want == iptables.Auto) {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

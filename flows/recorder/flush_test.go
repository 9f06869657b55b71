package recorder

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/store"
)

// TestFlushStatesDisabledEvents switches the events off after the last periodic check. The flushed segment needs the
// gap, because a crash would lose the next one.
func TestFlushStatesDisabledEvents(t *testing.T) {
	cfg := Config{Log: slog.New(slog.DiscardHandler), RunDir: t.TempDir(), ProcSys: t.TempDir()}
	if err := os.MkdirAll(filepath.Join(cfg.ProcSys, "net/netfilter"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{sysctlEvents: "0", sysctlAccounting: "1"} {
		if err := os.WriteFile(filepath.Join(cfg.ProcSys, name), []byte(value), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	history, err := store.Open(t.TempDir(), store.MaxBytes)
	if err != nil {
		t.Fatal(err)
	}
	checked := time.Now()
	s := &session{cfg: cfg, store: history, collector: newCollector("n1", nil, nil, millis()), sysctlsRead: checked}
	s.err = errStopped // it has no socket for events

	segment := s.flush()
	if len(segment.Gaps) != 1 {
		t.Fatalf("want one gap: %v", segment.Gaps)
	}
	if gap := segment.Gaps[0]; gap.Kind != flows.Degraded || gap.From.After(checked) || gap.To.Before(segment.To.Time()) {
		t.Errorf("the gap %+v does not cover %s to %s", gap, checked, segment.To.Time())
	}
	if gaps := s.flush().Gaps; len(gaps) > 0 {
		t.Errorf("gaps after the repair: %v", gaps)
	}
}

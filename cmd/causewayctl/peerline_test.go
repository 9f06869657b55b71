package main

import (
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

func TestOldCountsAreMarked(t *testing.T) {
	for countedAt, marked := range map[time.Time]bool{{}: false, time.Now().Add(-time.Hour): true} {
		line := peerLine(status.Status{}, status.Peer{State: "Established", CountedAt: countedAt})
		if strings.Contains(line, "\tthe counts are 1h") != marked {
			t.Errorf("%q: want a mark: %t", line, marked)
		}
	}
}

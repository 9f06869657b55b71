package egressresolver

import (
	"slices"
	"testing"
	"time"
)

// The holder n1 admits the other nodes of both pods of a migrating machine, and afterwards only the remaining one.
func TestMigration(t *testing.T) {
	for _, tt := range []struct {
		source, target string
		during, after  []string
	}{
		{"n2", "n3", []string{"n3", "n2"}, []string{"n3"}},
		{"n2", "n1", []string{"n2"}, nil},
		{"n1", "n2", []string{"n2"}, []string{"n2"}},
	} {
		n := started(gateway("a", "red", "192.0.2.1 n1"))
		admits := func(want []string) {
			t.Helper()
			n.take()
			var got []string
			if c := n.Clients[prefix("10.0.0.1/32")]; c != nil {
				got = append([]string{c.Node}, c.OtherNodes...)
			}
			if !slices.Equal(got, want) {
				t.Errorf("from %s to %s: admits %v, want %v", tt.source, tt.target, got, want)
			}
		}
		source, target := podOn(tt.source, "virt-launcher-a", red, "10.0.0.1"), podOn(tt.target, "virt-launcher-b", red, "10.0.0.1")
		target.Created = epoch.Add(time.Hour)
		n.SetPod(source, epoch)
		n.SetPod(target, epoch)
		admits(tt.during)
		n.RemovePod(source.PodName, tt.source == "n1")
		admits(tt.after)
	}
}

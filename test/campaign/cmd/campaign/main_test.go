package main

import (
	"slices"
	"testing"
)

func TestParseLab(t *testing.T) {
	name, flags, err := parseLab("folder-nftables+egress+except=drain,link-flap")
	if want := []string{"-egress", "-except=drain,link-flap"}; err != nil || name != "folder-nftables" || !slices.Equal(flags, want) {
		t.Errorf("got %q, %q, %v; want folder-nftables and %q", name, flags, err, want)
	}
	for _, spec := range []string{"", "folder", "folder-nftables+", "folder-nftables+seed=2", "folder-nftables+except+egress"} {
		if _, _, err := parseLab(spec); err == nil {
			t.Errorf("%q is accepted", spec)
		}
	}
}

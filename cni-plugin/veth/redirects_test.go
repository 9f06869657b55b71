package veth

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRedirects checks that a new pod ignores ICMPv6 redirects, and that CHECK accepts an older pod that does not.
func TestRedirects(t *testing.T) {
	const setting = "net.ipv6.conf.eth0.accept_redirects"
	w, path := newWirer(t), sandbox.Pod(t)
	s := spec(t, "redirects", path)
	remove(t, w, s)
	wire(t, w, s)
	if got := strings.TrimSpace(sandbox.In(t, path, "sysctl", "-n", setting)); got != "0" {
		t.Errorf("%s is %s, want 0", setting, got)
	}
	sandbox.In(t, path, "sysctl", "-qw", setting+"=1")
	if differences, err := w.Check(s, nil); err != nil || len(differences) > 0 {
		t.Errorf("CHECK of an older pod: %v, %v", differences, err)
	}
}

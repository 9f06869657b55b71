package sysctl_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestSet(t *testing.T) {
	sandbox.Unshare(t)
	var log strings.Builder
	d := sysctl.Dir{Log: slog.New(slog.NewTextHandler(&log, nil))}
	const name = "net/ipv4/ip_default_ttl"
	if err := errors.Join(d.Set(name, "9"), d.Set(name, "9")); err != nil || d.Read(name) != "9" || strings.Count(log.String(), "\n") != 1 {
		t.Errorf("error %v, value %q; want one change in the log:\n%s", err, d.Read(name), &log)
	}
	if err := d.Set(name, "text"); err == nil || !strings.Contains(err.Error(), "net.ipv4.ip_default_ttl=text") {
		t.Errorf("an invalid value: %v", err)
	}
	if err := d.Set("net/ipv6/conf/missing/forwarding", "1"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing sysctl: %v", err)
	}
}

func TestReversePath(t *testing.T) {
	sandbox.Unshare(t)
	sandbox.Run(t, "sh", "-ec", "ip link add eth0 type veth peer name cali1; for f in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$f; done")
	var d sysctl.Dir
	for _, c := range []struct {
		set  string
		want []string
	}{{"cali1", nil}, {"eth0", []string{"eth0"}}, {"all", []string{"all", "default", "eth0", "lo"}}} {
		setErr := d.Write("net/ipv4/conf/"+c.set+"/rp_filter", "2")
		got, err := d.ReversePathLinks()
		// Tunnel modules add their fallback devices to each namespace.
		got = slices.DeleteFunc(got, func(link string) bool {
			return !slices.Contains([]string{"all", "default", "eth0", "lo", "cali1"}, link)
		})
		if err := errors.Join(setErr, err); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("with rp_filter on %s: %v, %v; want %v", c.set, got, err, c.want)
		}
	}
	if err := errors.Join(d.SetValidMark("eth0"), d.SetValidMark("deleted")); err != nil || d.Read("net/ipv4/conf/eth0/src_valid_mark") != "1" {
		t.Errorf("src_valid_mark is not set: %v", err)
	}
}

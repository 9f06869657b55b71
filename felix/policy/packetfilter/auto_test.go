package packetfilter

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

type fakeHost struct {
	proxy                proxyMode
	policy               bool // iptables has policy rules
	noXTables, noNFTable bool
}

func (h fakeHost) proxyMode(context.Context) proxyMode    { return h.proxy }
func (h fakeHost) hasIPTablesPolicy(context.Context) bool { return h.policy }
func (h fakeHost) supportsNFTables() bool                 { return !h.noNFTable }
func (h fakeHost) checkIPTables(context.Context) error {
	if h.noXTables {
		return errors.New("no xtables")
	}
	return nil
}

// TestAuto simulates successive agent starts that share one state directory.
func TestAuto(t *testing.T) {
	type start struct {
		host  fakeHost
		want  bool      // true for nftables
		later proxyMode // kube-proxy's mode while the agent runs
	}
	nft, upgraded := fakeHost{proxy: proxyNFTables}, fakeHost{proxy: proxyNFTables, policy: true}
	for name, starts := range map[string][]start{
		"no kube-proxy":                    {{}, {}},
		"no xtables":                       {{host: fakeHost{noXTables: true}, want: true}, {host: fakeHost{noXTables: true, proxy: proxyIPTables}, want: true}},
		"no nf_tables":                     {{host: fakeHost{noXTables: true, noNFTable: true}}},
		"kube-proxy starts later at boot":  {{host: nft, want: true}, {want: true}, {want: true}},
		"kube-proxy always starts later":   {{later: proxyNFTables}, {want: true}},
		"kube-proxy changes to nftables":   {{host: fakeHost{proxy: proxyIPTables, policy: true}}, {host: upgraded, want: true}},
		"kube-proxy changes to iptables":   {{host: nft, want: true, later: proxyIPTables}, {}},
		"an upgrade, a restart and a boot": {{host: upgraded}, {host: upgraded}, {want: true}, {host: upgraded, want: true}},
	} {
		path := filepath.Join(t.TempDir(), StateFile)
		for i, s := range starts {
			a := &auto{log: slog.New(slog.DiscardHandler), host: s.host, path: path}
			if got, reason := a.choose(t.Context(), true); got != s.want {
				t.Errorf("%s, start %d: nftables %t, because %s", name, i, got, reason)
			}
			a.host = fakeHost{proxy: s.later}
			a.refresh(t.Context())
		}
	}
}

// TestAutoOnKernel runs the detection in network namespaces that are set up like different hosts.
func TestAutoOnKernel(t *testing.T) {
	const refuse = "#!/bin/sh\necho 'Warning: Extension comment revision 0 not supported, missing kernel module?' >&2\nexit 4\n"
	for _, c := range []struct{ name, commands, restore, want string }{
		{"empty", "", "", "kube-proxy does not use nftables"},
		{"legacy", "iptables-legacy -t nat -N KUBE-POSTROUTING; iptables-legacy -t nat -A KUBE-POSTROUTING -j RETURN", "", "kube-proxy does not use nftables"},
		{"kube-proxy", "nft add table ip6 kube-proxy", "", "kube-proxy uses nftables"},
		{"no xtables", "", refuse, "missing kernel module"},
		{"unreadable table", "nft 'table ip filter { chain FORWARD { type filter hook forward priority 0; ct state vmap { new : accept }; }; }'", "", "iptables cannot show"},
	} {
		t.Run(c.name, func(t *testing.T) {
			sandbox.Unshare(t)
			if out, err := exec.Command("sh", "-ec", c.commands).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			if c.restore != "" {
				dir := t.TempDir()
				if err := os.WriteFile(filepath.Join(dir, "iptables-nft-restore"), []byte(c.restore), 0o755); err != nil {
					t.Fatal(err)
				}
				t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
			}
			f, err := New(Config{Log: slog.New(slog.DiscardHandler), Policy: &enforcer{}})
			if err != nil {
				t.Fatal(err)
			}
			nftables, reason := f.auto.choose(t.Context(), true)
			if !strings.Contains(reason, c.want) || nftables == strings.Contains(c.want, "does not use") {
				t.Errorf("nftables %t, because %s; want %s", nftables, reason, c.want)
			}
			if got := f.auto.host.proxyMode(t.Context()) == proxyIPTables; got != (c.name == "legacy") {
				t.Errorf("kube-proxy in iptables: %t", got)
			}
			if out, _ := exec.Command("sh", "-c", "iptables-legacy-save; iptables-nft-save").Output(); strings.Contains(string(out), "cali") {
				t.Errorf("the probe left:\n%s", out)
			}
		})
	}
}

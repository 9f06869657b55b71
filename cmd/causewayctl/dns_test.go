package main

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/status"
)

// TestClusterDNS checks dns, denied and explain with a node whose clock is wrong, and one of an older release.
func TestClusterDNS(t *testing.T) {
	addr, now := netip.MustParseAddr, time.Now().Add(-time.Hour)
	learned := domain.Resolutions{
		{Addr: addr("198.51.100.1"), Chain: "api.example.org cdn.test", Expires: now.Add(-12 * time.Second), Expired: true, Matched: true},
		{Addr: addr("198.51.100.2"), Chain: "api.example.org cdn.test", Expires: now.Add(time.Minute), Matched: true},
	}
	flow := status.DeniedFlow{Destination: learned[0].Addr, Why: "no rule"}
	flow.SetDNS(&explain.DNS{Resolutions: learned[:1], Cause: explain.DNSExpired, Text: "it expired", Remedy: "raise dnsExtraTTL"})
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "old"}, Addresses: map[string][]string{"a": {"192.0.2.1"}, "old": {"192.0.2.2"}},
		Run: func(_ context.Context, node string, args []string) (string, error) {
			var out any = explain.Hop{Node: node}
			switch {
			case args[1] == "denied":
				out = status.Denied{Flows: []status.DeniedFlow{flow}}
			case node == "old":
				return "", errors.New(`unknown command "dns" for "causewayctl"`)
			case args[1] == "dns":
				out = status.DNSNames{Node: node, Now: now, Clients: []status.DNSClient{{Resolutions: learned}}}
			}
			text, err := json.Marshal(out)
			return string(text), err
		},
	}).Start(t)
	for _, x := range []struct {
		args, want string
		fails      bool
	}{
		{"dns", "a | host | 198.51.100.2 | in 60 s | yes | api.example.org (CNAME cdn.test)\nNo answer from old: the agent's version has no policy by DNS name", true},
		{"dns 192.0.2.1", "198.51.100.1 | expired 12 s ago", false},
		{"dns --node a -o json", `"chain": "api.example.org cdn.test"`, false},
		{"dns 203.0.113.1", "neither a pod nor a node", true},
		{"dns web", "must be NAMESPACE/POD", true},
		{"dns --name https://example.org", "without a scheme", true},
		{"dns -o yaml", "must be json", true},
		{"denied", "api.example.org (198.51.100.1)", false},
		{"denied", "no rule; DNS at that time: it expired\n\nRemedy (expired): raise dnsExtraTTL\n", false},
		{"explain a API.example.org.:443", "> 198.51.100.2:443 (api.example.org): arrives; not traced: 1 more address", false},
		{"explain old api.example.org", "old: the agent's version has no policy by DNS name", true},
		{"explain 203.0.113.1 api.example.org", "needs a pod or a node as the source", true},
		{"explain a typo", explain.ErrNotFound.Error(), true},
	} {
		out, err := run(append(strings.Fields(x.args), "--kubeconfig", kubeconfig, "--timeout", "5m")...)
		if err != nil {
			out += err.Error()
		}
		if !strings.Contains(out, x.want) || (err != nil) != x.fails {
			t.Errorf("%s: got %q (error: %v), want %q", x.args, out, err, x.want)
		}
	}
}

func TestDNSOfOlderAgent(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "agent.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { _ = http.Serve(l, http.NotFoundHandler()) }()
	if _, err := run("dns", "--socket", socket); !errors.Is(err, status.ErrNoDNSPolicy) {
		t.Error(err)
	}
}

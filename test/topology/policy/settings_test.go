package policy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/policy/probe"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// forward runs iptables and ip6tables on n1 with a command for the chain FORWARD, and returns their outputs.
func (f *fabric) forward(t *testing.T, command, rule string) (out []string) {
	t.Helper()
	for _, program := range []string{"iptables", "ip6tables"} {
		text, err := f.n1.Exec(t.Context(), append([]string{program, "-w", command, "FORWARD"}, strings.Fields(rule)...)...)
		if err != nil {
			t.Fatal(err, text)
		}
		out = append(out, text)
	}
	return out
}

func (f *fabric) awaitWarning(t *testing.T, text string, want bool) {
	t.Helper()
	operator.Await(t, 2*time.Minute, f.n1, fmt.Sprintf("the warning %q: %t", text, want), func(st status.Status) error {
		if strings.Contains(strings.Join(st.Warnings, "\n"), text) != want {
			return fmt.Errorf("warnings: %q", st.Warnings)
		}
		return nil
	})
}

// insertMode gives the host a rule that accepts one port, which policy denies.
func insertMode(t *testing.T, f *fabric) {
	const exemptPort, accept = 7801, "-p udp -m udp --dport 7801 -j ACCEPT"
	byIPTables := f.backend.name == "iptables"
	f.put(t, f.sets(), onlyGood("only-good", 100))
	tap, allowed := openTap(t, f.target), between(t, f.good2, f.target)
	hail := startHail(t, f.bad2, 2000, slices.Concat(at(hailPort, addrs(f.target)...), at(exemptPort, addrs(f.target)...))...)
	awaitExempt := func(want bool) {
		t.Helper()
		for _, a := range addrs(f.target) {
			exempt := func(k probe.Kind) bool { return k.Port == exemptPort && k.Dst == a }
			scenario.Eventually(t, time.Minute, fmt.Sprintf("the host's rule applies: %t", want), func() error {
				before := tap.Of(exempt).Count
				if goOn(t, 100, hail); (tap.Of(exempt).Count > before) != want {
					return fmt.Errorf("%s", f.forward(t, "-S", ""))
				}
				return nil
			})
		}
	}
	f.forward(t, "-A", accept)
	for range 2 {
		f.felix(t, "")
		awaitExempt(false)
		f.felix(t, "  chainInsertMode: append\n")
		awaitExempt(byIPTables)
	}
	f.awaitWarning(t, map[bool]string{true: "chain FORWARD can accept new connections", false: "this node uses nftables"}[byIPTables], true)

	t.Log("the hooks move behind a rule that is appended later")
	f.forward(t, "-D", accept)
	awaitExempt(false)
	f.forward(t, "-A", accept)
	awaitExempt(byIPTables)

	f.felix(t, "")
	awaitExempt(false)
	f.awaitWarning(t, "chainInsertMode", false)
	f.forward(t, "-D", accept)
	allowed.goOn(t, 10*time.Second)
	leaked := tap.Of(func(k probe.Kind) bool { return k.Port == hailPort }).Count
	if t.Logf("%d forbidden packets were sent", hail.Sent()/2); leaked > 0 || allowed.lost() > 0 {
		t.Errorf("%d forbidden packets passed, and %d allowed ones were lost", leaked, allowed.lost())
	}
	f.put(t)
}

// awaitHTTP waits until the response to a request on n1, or its error, has one text and lacks another.
func (f *fabric) awaitHTTP(t *testing.T, address, path, has, lacks string) {
	t.Helper()
	scenario.Eventually(t, time.Minute, address+path+" has "+has, func() error {
		var body []byte
		err := f.n1.Do(func() error {
			c, err := net.Dial("tcp", address)
			if err != nil {
				return err
			}
			defer c.Close()
			fmt.Fprintf(c, "GET %s HTTP/1.0\r\n\r\n", path)
			body, err = io.ReadAll(c)
			return err
		})
		if text := fmt.Sprint(err, string(body)); !strings.Contains(text, has) || strings.Contains(text, lacks) {
			return errors.New(text)
		}
		return nil
	})
}

func metricsAndLog(t *testing.T, f *fabric) {
	const enabled = "  prometheusMetricsEnabled: true\n"
	closed := func(address string) { t.Helper(); f.awaitHTTP(t, address, "/metrics", "connection refused", "HTTP") }
	closed("10.10.0.11:9091")
	f.felix(t, enabled+"  prometheusGoMetricsEnabled: false\n")
	f.awaitHTTP(t, "10.10.0.11:9091", "/metrics", "\nprocess_", "\ngo_")
	f.awaitHTTP(t, "[fd00:10:10::11]:9091", "/metrics", "\ncauseway_", "\ngo_")
	f.awaitHTTP(t, "10.10.0.11:9091", "/status", "404", "200 OK")
	f.felix(t, enabled+"  prometheusMetricsCertFile: /tls.crt\n")
	closed("10.10.0.11:9091")
	f.await(t, "TLS is reported", func(st status.Status) error { return operator.Problem(st, "opens no listener") })

	t.Log("another process has the port for a while")
	var other net.Listener
	if err := f.n1.Do(func() (err error) { other, err = net.Listen("tcp6", "[::1]:9191"); return err }); err != nil {
		t.Fatal(err)
	}
	f.felix(t, enabled+"  prometheusMetricsHost: '::1'\n  prometheusMetricsPort: 9191\n  prometheusProcessMetricsEnabled: false\n  logSeverityScreen: Warning\n")
	f.awaitWarning(t, "address already in use", true)
	other.Close()
	f.awaitHTTP(t, "[::1]:9191", "/metrics", "\ngo_", "\nprocess_")
	f.awaitWarning(t, "address already in use", false)
	closed("10.10.0.11:9191")

	infoLines := func() int {
		text, err := os.ReadFile(f.n1.Daemon("agent").LogPath())
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(text), `"level":"INFO"`)
	}
	before := infoLines()
	if f.put(t); infoLines() != before {
		t.Error("the agent logs at level info despite logSeverityScreen")
	}
	f.felix(t, "")
	closed("[::1]:9191")
	f.put(t)
	scenario.Eventually(t, time.Minute, "the agent logs at level info again", func() error {
		if infoLines() == before {
			return errors.New("no new line")
		}
		return nil
	})
}

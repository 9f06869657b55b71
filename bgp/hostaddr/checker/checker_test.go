package checker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/hostaddr"
	"github.com/causeway-net/causeway/test/sandbox"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestSteps compares the kernel and the reports after each kind of result.
func TestSteps(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	sandbox.Run(t, "ip", "link", "set", "lo", "up")
	for _, text := range []string{"192.0.2.10", "2001:db8::10"} {
		addr := netip.MustParseAddr(text)
		cfg := Config{Log: slog.Default(), Addresses: []netip.Addr{addr}, Dir: t.TempDir(), Timeout: time.Hour}
		c := newChecker(cfg)
		step := func(what string, result error, local bool) {
			t.Helper()
			c.Check = func(context.Context) error { return result }
			must(t, c.step(t.Context()))
			advertised := len(hostaddr.NewMonitor(cfg.Log, cfg.Dir, nil).Healthy()) > 0
			inKernel := strings.Contains(sandbox.Run(t, "ip", "route", "show", "table", "all"), text)
			if advertised != local || inKernel != local {
				t.Fatalf("%s, %s: advertised %t, in the kernel %t, want %t", addr, what, advertised, inKernel, local)
			}
		}
		notReady := errors.New("status 500")
		step("starting server", notReady, false)
		if !strings.Contains(c.reports[0].Error, "no route to another server") {
			t.Errorf("report %+v lacks the missing route", c.reports[0])
		}
		step("ready", nil, true)
		step("short failure", notReady, true)
		c = newChecker(cfg)
		step("short failure after a crash of the checker", notReady, true)
		sandbox.Run(t, "ip", "route", "del", "local", text, "dev", "lo")
		step("repair", nil, true)
		c.passed = time.Now().Add(-cfg.Timeout)
		step("long failure", notReady, false)
		step("ready again", nil, true)
		step("dead server", unix.ECONNREFUSED, false)
		step("restarted server", nil, true)
		must(t, c.stop())
		if files, _ := os.ReadDir(cfg.Dir); hasRoute(addr) || len(files) > 0 {
			t.Errorf("%s: a route or the files %v stay after a stop", addr, files)
		}
	}
}

// TestForeignAddress checks that an interface's address keeps its route and its connections.
func TestForeignAddress(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	sandbox.Run(t, "ip", "link", "set", "lo", "up")
	for _, text := range []string{"192.0.2.10", "2001:db8::10"} {
		sandbox.Run(t, "ip", "address", "add", text, "dev", "lo", "nodad")
		addr := netip.MustParseAddr(text)
		listener, err := net.Listen("tcp", net.JoinHostPort(text, "0"))
		must(t, err)
		defer listener.Close()
		conn, err := net.Dial("tcp", listener.Addr().String())
		must(t, err)
		defer conn.Close()
		c := newChecker(Config{Log: slog.Default(), Addresses: []netip.Addr{addr}, Dir: t.TempDir()})
		must(t, c.acquire(&c.reports[0]))
		must(t, c.stop())
		if _, err := conn.Write([]byte{0}); err != nil || !hasRoute(addr) {
			t.Errorf("%s: write: %v, route: %t", addr, err, hasRoute(addr))
		}
	}
}

func TestHTTPCheck(t *testing.T) {
	for _, target := range []string{"", "127.0.0.1:6443", "tcp://127.0.0.1:1", "https://192.0.2.10/", "https://a:b@127.0.0.1/"} {
		if _, err := HTTPCheck(target, "", ""); err == nil {
			t.Errorf("%q is accepted", target)
		}
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 0 {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	defer server.Close()
	anonymous, err := HTTPCheck(server.URL, "", "")
	must(t, err)
	if err := anonymous(t.Context()); err == nil || !strings.Contains(err.Error(), "--client-cert") {
		t.Errorf("without a certificate: %v", err)
	}
	file := filepath.Join(t.TempDir(), "client.pem")
	check, err := HTTPCheck(server.URL, file, file)
	must(t, err)
	if err := check(t.Context()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("before the certificate exists: %v", err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	must(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must(t, os.WriteFile(file, append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	must(t, check(t.Context()))
	server.Close()
	if err := anonymous(t.Context()); !errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("without a server: %v", err)
	}
}

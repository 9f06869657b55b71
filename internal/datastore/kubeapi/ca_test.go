package kubeapi

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	certutil "k8s.io/client-go/util/cert"
)

const kubeconfigWithCAFile = `{kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  clusters: [{name: c, cluster: {server: "%s", certificate-authority: "%s"}}], users: [{name: u, user: {token: secret}}]}`

func TestChangedCA(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var current atomic.Pointer[tls.Config]
	// rotate gives the server a certificate of a new CA, and returns the chain.
	rotate := func() []byte {
		chain, key, err := certutil.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
		check(err)
		pair, err := tls.X509KeyPair(chain, key)
		check(err)
		current.Store(&tls.Config{Certificates: []tls.Certificate{pair}})
		return chain
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Connection", "close")
		fmt.Fprintf(w, "%s, %s", r.Header.Get("Authorization"), body)
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current.Load(), nil }}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()

	caFile := filepath.Join(t.TempDir(), "ca.crt")
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	check(os.WriteFile(caFile, rotate(), 0o600))
	check(os.WriteFile(kubeconfig, fmt.Appendf(nil, kubeconfigWithCAFile, server.URL, caFile), 0o600))
	cfg, err := Load(kubeconfig, "test")
	check(err)
	clients, err := New(cfg)
	check(err)
	post := func() ([]byte, error) { return clients.V3.Post().Body([]byte("object")).DoRaw(t.Context()) }
	_, err = post()
	check(err)

	chain := rotate()
	if _, err := post(); err == nil || !strings.Contains(err.Error(), caFile+" lacks the API server's CA") {
		t.Fatalf("with the old CA file: %v", err)
	}
	check(os.WriteFile(caFile, chain, 0o600))
	got, err := post()
	check(err)
	if string(got) != "Bearer secret, object" {
		t.Errorf("with the new CA file the server received %q", got)
	}
}

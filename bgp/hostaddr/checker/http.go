package checker

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
)

// maxBody limits how much of a response is read. A connection is reused only if its response was read to the end.
const maxBody = 64 << 10

// HTTPCheck returns a check that passes if a GET of target returns status 200. The host must be a loopback address,
// because any other might lead to another node. certFile and keyFile are an optional client certificate. They are read for
// each connection, so they may be created or renewed later.
func HTTPCheck(target, certFile, keyFile string) (func(context.Context) error, error) {
	u, err := url.Parse(target)
	if err != nil || !isLoopbackHTTP(u) {
		return nil, fmt.Errorf("%q: want http or https and a loopback address, such as https://127.0.0.1:6443/readyz", target)
	}
	// kubeadm's certificate is not valid for 127.0.0.1. kubelet's probes do not verify it either.
	config := &tls.Config{InsecureSkipVerify: true}
	if certFile != "" {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert, err := tls.LoadX509KeyPair(certFile, keyFile)
			return &cert, err
		}
	}
	transport := &http.Transport{TLSClientConfig: config} // uses no proxy, and follows no redirect
	return func(ctx context.Context) error {
		if err := get(ctx, transport, target); err != nil {
			transport.CloseIdleConnections() // the connection's client certificate may have expired
			return fmt.Errorf("%s: %w", target, err)
		}
		return nil
	}, nil
}

func isLoopbackHTTP(u *url.URL) bool {
	host, err := netip.ParseAddr(u.Hostname())
	return err == nil && host.IsLoopback() && u.User == nil && (u.Scheme == "http" || u.Scheme == "https")
}

func get(ctx context.Context, transport *http.Transport, target string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxBody)
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnauthorized:
		return fmt.Errorf("status %d; allow anonymous requests for this path, or set --client-cert and --client-key", response.StatusCode)
	}
	return fmt.Errorf("status %d", response.StatusCode)
}

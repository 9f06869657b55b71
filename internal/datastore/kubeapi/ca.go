package kubeapi

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"

	"k8s.io/client-go/rest"
)

// followCA makes the clients of cfg accept a new CA of the cluster as soon as the CA file has it. client-go reads that
// file only every 5 minutes.
func followCA(cfg *rest.Config) {
	// The credentials are added outside of this transport, except for the client certificate.
	tlsOnly := rest.Config{Host: cfg.Host, TLSClientConfig: cfg.TLSClientConfig, Proxy: cfg.Proxy}
	cfg.Wrap(func(base http.RoundTripper) http.RoundTripper {
		return &caTransport{base: base, config: tlsOnly}
	})
}

// caTransport repeats a request with the present CA file if the server's certificate has an unknown CA. The first
// attempt has then ended in the TLS handshake, so the server has not received it.
type caTransport struct {
	base   http.RoundTripper
	config rest.Config
}

// WrappedRoundTripper lets client-go close the idle connections.
func (c *caTransport) WrappedRoundTripper() http.RoundTripper { return c.base }

func (c *caTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.base.RoundTrip(r)
	if !unknownCA(err) {
		return response, err
	}
	if c.config.CAFile == "" {
		return nil, fmt.Errorf("%w; if the cluster's CA has changed, renew the kubeconfig and restart this program", err)
	}
	response, err = c.repeat(r)
	if unknownCA(err) {
		return nil, fmt.Errorf("%w; %s lacks the API server's CA. In a pod, the kubelet copies that file from the ConfigMap "+
			"kube-root-ca.crt: check kube-controller-manager's --root-ca-file, and that the kubelet trusts the new CA", err, c.config.CAFile)
	}
	return response, err
}

func (c *caTransport) repeat(r *http.Request) (*http.Response, error) {
	ca, err := os.ReadFile(c.config.CAFile)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's CA: %w", err)
	}
	config := c.config
	config.CAFile = ""
	config.CAData = ca
	transport, err := rest.TransportFor(&config) // client-go caches it by the CA's content
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.config.CAFile, err)
	}
	r = r.Clone(r.Context())
	if r.GetBody != nil { // client-go sets it for each body
		r.Body, err = r.GetBody()
		if err != nil {
			return nil, err
		}
	}
	return transport.RoundTrip(r)
}

func unknownCA(err error) bool { return errors.As(err, new(x509.UnknownAuthorityError)) }

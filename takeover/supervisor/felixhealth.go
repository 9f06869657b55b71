package supervisor

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	// felixReporter is a row of the table in Felix's health responses, also while Felix is not live or not ready.
	felixReporter = "FelixStartup"
	// healthTimeout and maxHealthResponse limit one request to Felix's health address.
	healthTimeout, maxHealthResponse = time.Second, 64 << 10
)

// getFelixHealth requests a path from the listener on Felix's health address. It uses no proxy and follows no redirect.
func getFelixHealth(ctx context.Context, address, path string) (code int, body string, err error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	if strings.HasPrefix(address, ":") {
		address = "localhost" + address
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return 0, "", err
	}
	res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	data, err := io.ReadAll(io.LimitReader(res.Body, maxHealthResponse))
	return res.StatusCode, string(data), err
}

// isFelix reports whether the listener on Felix's health address responds as Felix does. Another program can take the
// port while calico-node is stopped.
func isFelix(ctx context.Context, address string) bool {
	_, body, err := getFelixHealth(ctx, address, "/liveness")
	return err == nil && strings.Contains(body, felixReporter)
}

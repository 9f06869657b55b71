package supervisor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestIsFelix(t *testing.T) {
	respond := func(code int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(code)
			fmt.Fprint(w, body)
		}
	}
	const table = "| COMPONENT | LIVENESS |\n| FelixStartup | reporting live |\n"
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		want    bool
	}{
		"Felix":             {respond(http.StatusOK, table), true},
		"Felix is not live": {respond(http.StatusServiceUnavailable, table), true},
		"a health server":   {respond(http.StatusOK, "ok"), false},
		"a web server":      {http.NotFound, false},
		"no response":       {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, false},
	} {
		server := httptest.NewServer(c.handler)
		if got := isFelix(t.Context(), server.Listener.Addr().String()); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
		server.Close()
	}
}

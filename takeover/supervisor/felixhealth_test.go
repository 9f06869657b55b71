package supervisor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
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
		recognized := func() bool { return isFelix(t.Context(), server.Listener.Addr().String()) }
		if c.want {
			sandbox.Until(t, name+" is recognized", recognized) // a request can time out on a busy machine
		} else if recognized() {
			t.Errorf("%s is taken for Felix", name)
		}
		server.Close()
	}
}

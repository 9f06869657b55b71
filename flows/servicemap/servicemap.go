// Package servicemap serves the data of the service map in the page of causewayctl fabric.
package servicemap

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

const apiTimeout = 30 * time.Second

type server struct {
	source  query.Source
	clients *kubeapi.Clients
}

// New returns the handler of the routes below /flows/. It checks no access token. The routes are:
//
//   - all?since=PERIOD: the flows and gaps of all nodes.
//   - rule?q=DECISION: the current text of the rule in a flows.Decision, which is given as JSON.
//   - pods?q=IDENTITY: the running pods of the workload in a flows.Identity, which is given as JSON.
func New(f *fleet.Fleet) http.Handler {
	s := &server{query.Source{Fleet: f}, f.Clients()}
	mux := http.NewServeMux()
	mux.Handle("GET /flows/all", route(s.flows))
	mux.Handle("GET /flows/rule", lookup(s.rule))
	mux.Handle("GET /flows/pods", lookup(s.pods))
	return mux
}

// route responds with its result as JSON, or with its error as text.
type route func(context.Context, url.Values) (any, error)

func (f route) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	result, err := f(r.Context(), r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // fails only if the client disconnected
}

func (s *server) flows(ctx context.Context, v url.Values) (any, error) {
	var since query.Period
	if err := since.Set(v.Get("since")); err != nil {
		return nil, err
	}
	report, err := s.source.Read(ctx, query.Request{Since: time.Duration(since)})
	if err != nil {
		return nil, err
	}
	return viewOf(report), nil
}

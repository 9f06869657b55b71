package status

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// ErrNoLinkProbes is returned for an agent that cannot run link probes.
var ErrNoLinkProbes = errors.New("the agent has no link probes; upgrade it, or finish the takeover from Calico")

// probeLinks serves PUT /link-probes?duration=D.
func (s *Server) probeLinks(w http.ResponseWriter, r *http.Request) {
	text := r.URL.Query().Get("duration")
	lease, err := time.ParseDuration(text)
	if err != nil || lease < 0 {
		http.Error(w, fmt.Sprintf("duration: is %q; must be a duration such as 90s, or 0 to stop", text), http.StatusBadRequest)
		return
	}
	if err := s.cfg.ProbeLinks(lease); err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	answer(w, struct{}{})
}

// ProbeLinks makes the agent at socket run link probes for the lease. A lease of 0 ends such a run.
func ProbeLinks(ctx context.Context, socket string, lease time.Duration) error {
	err := request(ctx, socket, http.MethodPut, "/link-probes", url.Values{"duration": {lease.String()}}, &struct{}{})
	if errors.Is(err, errOtherVersion) {
		return ErrNoLinkProbes
	}
	return err
}

package status

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Drain is the state of a BGP graceful shutdown of this node.
type Drain struct {
	By    []string  `json:"by"`    // sources of the drain request
	Since time.Time `json:"since"` // time of the first request
	// Done is set once the routes were re-advertised with lower preference and the convergence delay has passed.
	Done bool `json:"done"`
}

// DrainedUplink is an uplink that an operator has drained.
type DrainedUplink struct {
	Interface string    `json:"interface"`
	Since     time.Time `json:"since"`
	// Done is set once the convergence delay has passed, and while neither the default route nor the routes to a few
	// other nodes use the uplink.
	Done bool `json:"done"`
	// Masquerades is set if natOutgoing used the uplink's own address when the drain began.
	Masquerades bool `json:"masquerades,omitempty"`
}

func (d *DrainedUplink) String() string {
	text := "uplink " + d.Interface + " is drained"
	if !d.Done {
		text += ", but still in use"
	}
	if d.Masquerades {
		text += "; the connections that natOutgoing masqueraded on it have ended"
	}
	return text + "; restore it with causewayctl drain --undo --uplink " + d.Interface
}

// drainUplink serves PUT and DELETE of /drain-uplink?interface=NAME. An older agent would ignore a parameter of /drain.
func (s *Server) drainUplink(w http.ResponseWriter, r *http.Request) {
	if err := s.cfg.DrainUplink(r.URL.Query().Get("interface"), r.Method == http.MethodPut); err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	answer(w, struct{}{})
}

// drain serves PUT and DELETE of /drain.
func (s *Server) drain(w http.ResponseWriter, r *http.Request) {
	if err := s.cfg.Drain(r.Method == http.MethodPut); err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	answer(w, struct{}{})
}

// SetDrain starts a drain on the agent at socket, or cancels one that SetDrain started.
func SetDrain(ctx context.Context, socket string, on bool) error {
	return request(ctx, socket, drainMethod(on), "/drain", nil, &struct{}{})
}

// SetUplinkDrain drains one uplink of the agent at socket, or restores it.
func SetUplinkDrain(ctx context.Context, socket, name string, on bool) error {
	return request(ctx, socket, drainMethod(on), "/drain-uplink", url.Values{"interface": {name}}, &struct{}{})
}

func drainMethod(on bool) string {
	if on {
		return http.MethodPut
	}
	return http.MethodDelete
}

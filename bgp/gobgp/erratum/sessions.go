package erratum

import (
	"context"
	"sync/atomic"

	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/grpc"
)

// Sessions applies the session corrections that run in the speaker process.
type Sessions struct {
	srv atomic.Pointer[server.BgpServer]
}

// NewSessions returns Sessions without a server. Call Attach before the server gets a peer.
func NewSessions() *Sessions { return &Sessions{} }

// Attach sets the server.
func (s *Sessions) Attach(srv *server.BgpServer) { s.srv.Store(srv) }

// Unary is the gRPC interceptor for the server's API.
func (s *Sessions) Unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := checkIfDown(ctx, s.srv.Load()); err != nil {
		return nil, err
	}
	return next(ctx, req)
}

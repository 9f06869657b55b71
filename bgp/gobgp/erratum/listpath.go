package erratum

import (
	"cmp"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc"
)

// Upstream defect: GoBGP v3.37.0, pkg/server/grpc_server.go, ListPath, converts all paths before it sends the first,
// unless the request has a batch size. That takes more memory than the table itself (osrg/gobgp#1127).
//
// The correction sets a default batch size, for the agent and for the gobgp command.
//
// Test: TestListPathMemory.

const listPathBatch = 256

type batchingStream struct{ grpc.ServerStream }

func (s batchingStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if r, ok := m.(*api.ListPathRequest); ok {
		r.BatchSize = cmp.Or(r.BatchSize, listPathBatch)
	}
	return err
}

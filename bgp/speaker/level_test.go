package speaker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/apiutil"
	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"github.com/osrg/gobgp/v3/pkg/server"
)

// countingLog counts the debug lines that GoBGP puts together, whether they are written or not.
type countingLog struct {
	*bgpLog
	updates chan struct{}
	paths   atomic.Int64 // lines about single paths
}

func (c *countingLog) Debug(msg string, f log.Fields) {
	c.bgpLog.Debug(msg, f)
	if msg == "received update" {
		c.updates <- struct{}{}
	} else if f["Data"] != nil || f["Path"] != nil || f["Topic"] == "Table" && f["Key"] != nil {
		c.paths.Add(1)
	}
}

// routeAttributes are those of the peer's routes.
func routeAttributes() []bgp.PathAttributeInterface {
	return []bgp.PathAttributeInterface{
		bgp.NewPathAttributeOrigin(0), bgp.NewPathAttributeNextHop("192.0.2.2"),
		bgp.NewPathAttributeAsPath([]bgp.AsPathParamInterface{bgp.NewAsPathParam(bgp.BGP_ASPATH_ATTR_TYPE_SEQ, []uint16{65002})}),
	}
}

// TestLinesOfPaths runs GoBGP with the log: it tells of every update, for the label, and of each path
// only if that is to be written.
func TestLinesOfPaths(t *testing.T) {
	const updates, prefixes = 20, 50
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	l := &countingLog{bgpLog: newLog(io.Discard, slog.LevelInfo), updates: make(chan struct{}, updates)}
	srv := server.NewBgpServer(server.LoggerOption(l), server.TimingHookOption(afterwards{l.bgpLog, newPrefixLimits()}))
	go srv.Serve()
	t.Cleanup(srv.Stop)
	startBGP(ctx, t, srv, true)
	send := peerOf(ctx, t, srv, 1).send
	for i := range updates {
		var nlri []*bgp.IPAddrPrefix
		for j := range prefixes {
			nlri = append(nlri, bgp.NewIPAddrPrefix(24, fmt.Sprintf("10.%d.%d.0", i, j)))
		}
		send(bgp.NewBGPUpdateMessage(nil, routeAttributes(), nlri))
	}
	for i := range updates {
		select {
		case <-l.updates:
		case <-ctx.Done():
			t.Fatalf("the log heard of %d of %d updates", i, updates)
		}
	}
	afterReset := func() int64 {
		t.Helper()
		if err := srv.ResetPeer(ctx, &api.ResetPeerRequest{Address: "127.0.0.1", Soft: true, Direction: api.ResetPeerRequest_IN}); err != nil {
			t.Fatal(err)
		}
		return l.paths.Swap(0)
	}
	if n := afterReset(); n > 1 {
		t.Errorf("%d lines of paths for the updates and a soft reset, want the first of the reset at most", n)
	}
	l.SetLevel(log.DebugLevel)
	if n := afterReset(); n < updates*prefixes {
		t.Errorf("%d lines for %d paths while debugging", n, updates*prefixes)
	}
}

// TestRefusedRouteIsNoWarning: the import policy refuses a peer's route to a prefix that has another path,
// as when one of two ToRs is filtered.
func TestRefusedRouteIsNoWarning(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	l := &countingLog{bgpLog: newLog(&out, slog.LevelWarn), updates: make(chan struct{}, 1)}
	srv := server.NewBgpServer(server.LoggerOption(l), server.TimingHookOption(afterwards{l.bgpLog, newPrefixLimits()}))
	go srv.Serve()
	t.Cleanup(srv.Stop)
	startBGP(ctx, t, srv, true)
	send := peerOf(ctx, t, srv, 1).send
	prefix := bgp.NewIPAddrPrefix(24, "10.0.0.0")
	other, err := apiutil.NewPath(prefix, false, routeAttributes(), time.Now())
	if err == nil {
		_, err = srv.AddPath(ctx, &api.AddPathRequest{Path: other})
	}
	refuse := &api.PolicyAssignment{Name: "global", Direction: api.PolicyDirection_IMPORT, DefaultAction: api.RouteAction_REJECT}
	if err := errors.Join(err, srv.SetPolicyAssignment(ctx, &api.SetPolicyAssignmentRequest{Assignment: refuse})); err != nil {
		t.Fatal(err)
	}
	send(bgp.NewBGPUpdateMessage(nil, routeAttributes(), []*bgp.IPAddrPrefix{prefix}))
	select {
	case <-l.updates:
	case <-ctx.Done():
		t.Fatal("no update came")
	}
	if _, err := srv.GetBgp(ctx, &api.GetBgpRequest{}); err != nil { // answered when the update is done
		t.Fatal(err)
	}
	if out.Len() > 0 {
		t.Error(out.String())
	}
}

// TestLevelCanBeSet: GoBGP's SetLogLevel skips the level that GetLevel gives, which so is the true one or none.
func TestLevelCanBeSet(t *testing.T) {
	levels := map[api.SetLogLevelRequest_Level]slog.Level{
		api.SetLogLevelRequest_ERROR: slog.LevelError, api.SetLogLevelRequest_WARN: slog.LevelWarn,
		api.SetLogLevelRequest_INFO: slog.LevelInfo, api.SetLogLevelRequest_DEBUG: slog.LevelDebug,
	}
	for _, busy := range []bool{false, true} {
		for _, from := range levels {
			for to, want := range levels {
				l := newLog(io.Discard, from)
				l.heard.Store(busy)
				err := server.NewBgpServer(server.LoggerOption(l)).SetLogLevel(t.Context(), &api.SetLogLevelRequest{Level: to})
				if got := l.level.Level(); err != nil || got != want {
					t.Errorf("from %s to %s, busy %v: %s, %v", from, to, busy, got, err)
				}
			}
		}
	}
}

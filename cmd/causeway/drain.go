package main

import (
	"context"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/bgp/gobgp"
	"github.com/causeway-net/causeway/internal/drain"
	"github.com/causeway-net/causeway/internal/node"
	"github.com/causeway-net/causeway/internal/status"
)

// drains makes what knows whether this node is to leave.
func (a *agent) drains() (err error) {
	a.drain, err = drain.New(drain.Config{
		Log: a.log, File: filepath.Join(a.o.runDir, "drain"), Changed: a.drained,
		Replaced: func() bool { return a.node != nil && a.node.Replaced() },
	})
	return err
}

// drained hears that this node is to be drained, and why, or that it is in service again.
func (a *agent) drained(why drain.Reason) {
	a.intent.Update()
	if a.node == nil {
		return
	}
	if why == "" {
		a.node.NodeEvent(corev1.EventTypeNormal, node.ReasonDrainEnded, "BGP peers use this node's routes as before")
		return
	}
	a.node.NodeEvent(corev1.EventTypeNormal, node.ReasonDraining, "BGP peers are asked to prefer other ways than this node, asked by "+string(why))
}

func (a *agent) drainStatus(speaker gobgp.Status) *status.Drain {
	by, since := a.drain.Asked()
	if len(by) == 0 {
		return nil
	}
	out := &status.Drain{Since: since, Done: !speaker.Marked.IsZero() && time.Since(speaker.Marked) >= drain.Settle}
	for _, r := range by {
		out.By = append(out.By, string(r))
	}
	return out
}

// leaveTime bounds the node's farewell: the agent's pod has 15 s in all.
const leaveTime = drain.Settle + 4*time.Second

// runBGP runs the speaker. When the agent is asked to end, and the node leaves with it, the peers hear of that
// before the speaker ends.
func (a *agent) runBGP(ctx context.Context) error {
	within, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() {
		defer end()
		if a.ended() && a.node != nil && a.node.AwaitShutdown(within) {
			a.drain.Set(drain.Shutdown, true)
		}
		if a.ended() && a.drain.Leaves() {
			bounded, cancel := context.WithTimeout(within, leaveTime)
			defer cancel()
			a.bgp.Leave(bounded, drain.Settle)
		}
	})()
	return a.bgp.Run(within)
}

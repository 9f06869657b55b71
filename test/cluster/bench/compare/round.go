package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/bench/requests"
)

// round is the measurement of one product on a new cluster.
type round struct {
	*figures
	product product
	options options
	began   time.Time
	cluster *cluster.Cluster
	api     *kubernetes.Clientset
	audit   *requests.Log

	client *cluster.Pod // on node1; may connect to openPort
	server *cluster.Pod // on node2, in the client's rack
	remote *cluster.Pod // on node3, in the other rack; lacks accessLabel
}

// parts run in this order, because "traffic" fills the conntrack table and "uplink" changes the fabric.
var parts = []struct {
	name    string
	measure func(*round, context.Context) error
}{
	{"rest", (*round).measureRest},
	{"cni", (*round).measureCNI},
	{"policy", (*round).measurePolicy},
	{"traffic", (*round).measureTraffic},
	{"offload", (*round).measureOffload},
	{"uplink", (*round).measureUplink},
}

func partNames() (names []string) {
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

// runRound creates a cluster and removes it again, so that no state of a product outlives its round.
func runRound(ctx context.Context, p product, o options, pair int) (*figures, error) {
	r := &round{figures: newFigures(), product: p, options: o, began: time.Now()}
	cfg := cluster.Config{Name: "compare"}
	err := cluster.Down(ctx, cfg) // after a killed run
	if err != nil {
		return nil, err
	}
	if r.cluster, err = cluster.Up(ctx, cfg); err != nil {
		return nil, err
	}
	r.progress("cluster")
	if err = r.measure(ctx, o.parts(pair)); err != nil && ctx.Err() == nil {
		logs := filepath.Join(o.dir, "logs")
		err = errors.Join(fmt.Errorf("%w (logs: %s)", err, logs), r.cluster.CollectLogs(ctx, logs))
	}
	defer r.progress("removal")
	return r.figures, errors.Join(err, r.cluster.Down(context.WithoutCancel(ctx)))
}

func (r *round) measure(ctx context.Context, selected []string) (err error) {
	if r.api, err = kubernetes.NewForConfig(r.cluster.Config()); err != nil {
		return err
	}
	if r.audit, err = requests.Open(r.cluster.AuditLog()); err != nil {
		return err
	}
	if err := r.createPolicies(ctx); err != nil {
		return fmt.Errorf("policies: %w", err)
	}
	if err := r.product.install(ctx, r.cluster); err != nil {
		return fmt.Errorf("installation: %w", err)
	}
	r.progress("installation")
	if err := r.startPods(ctx); err != nil {
		return fmt.Errorf("pods: %w", err)
	}
	r.progress("pods")
	for app, pod := range []**cluster.Pod{&r.client, &r.server, &r.remote} {
		if *pod, err = r.cluster.Pod(ctx, probeNamespace, podName(app, r.cluster.Nodes()[app])); err != nil {
			return err
		}
		defer (*pod).Close()
	}
	for _, p := range parts {
		if !slices.Contains(selected, p.name) {
			continue
		}
		if err := p.measure(r, ctx); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		r.progress(p.name)
	}
	return nil
}

func (r *round) progress(step string) {
	fmt.Fprintf(os.Stderr, "%-8s %4.0f s  %s\n", r.product.name, time.Since(r.began).Seconds(), step)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }

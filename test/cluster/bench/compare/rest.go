package main

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/causeway-net/causeway/test/cluster/bench/requests"
)

const (
	memorySamples = 7 // out of step with the kubelets' probes, which start processes every 10 s
	requestPeriod = 30 * time.Second
)

// measureRest measures memory, CPU time and API requests while nothing changes.
func (r *round) measureRest(ctx context.Context) error {
	containers, err := r.containers(ctx)
	if err != nil {
		return err
	}
	if _, err := r.audit.Next(); err != nil {
		return err
	}
	began := time.Now()
	before, err := cpuTime(containers)
	if err != nil {
		return err
	}
	for i := range time.Duration(memorySamples) {
		if err := sleep(ctx, time.Until(began.Add(r.options.rest*(i+1)/memorySamples))); err != nil {
			return err
		}
		if err := r.sampleMemory(containers); err != nil {
			return err
		}
	}
	after, err := cpuTime(containers)
	if err != nil {
		return err
	}
	window := time.Since(began).Seconds()
	r.add(restCPU, milliseconds(after-before)/window)
	sent, err := r.audit.Next()
	r.addRestRequests(r.product.name, sent, r.audit.Watches(), window)
	return err
}

// addRestRequests records the requests that were sent in a window of so many seconds. Most watches outlast the window, so
// the long-term rate replaces the counted watches by one renewal per timeout of each open watch.
func (f *figures) addRestRequests(product string, sent, watches []requests.Request, window float64) {
	f.addRequests(openWatches, product, watches, func(requests.Request) float64 { return 1 })
	f.addRequests(restRequests, product, sent, func(requests.Request) float64 { return requestPeriod.Seconds() / window })
	isWatch := func(r requests.Request) bool { return r.Verb == "watch" && r.Code == http.StatusOK }
	f.addRequests(longTermRequests, product, append(slices.DeleteFunc(slices.Clone(sent), isWatch), watches...), func(r requests.Request) float64 {
		if isWatch(r) {
			return requestPeriod.Seconds() / r.WatchTimeout().Seconds()
		}
		return requestPeriod.Seconds() / window
	})
}

// sampleMemory takes the largest node, because a controller on the same node would share pages with the DaemonSet's pod.
func (r *round) sampleMemory(containers []container) error {
	var total float64
	byNode := map[string]float64{}
	for _, c := range containers {
		mb, err := c.memory()
		if err != nil {
			return err
		}
		total += mb
		if c.daemonSet {
			byNode[c.node] += mb
		}
	}
	r.add(nodeMemory, slices.Max(slices.Collect(maps.Values(byNode))))
	r.add(clusterMemory, total)
	return nil
}

package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/test/cluster/bench/results"
)

// row is the name and unit of a measurement. Less is better in every row.
type row string

const (
	nodeMemory          row = "memory of a node, MB"
	clusterMemory       row = "memory of the cluster, MB"
	restCPU             row = "CPU of the cluster at rest, millicores"
	cniAdd              row = "ADD of the CNI chain, ms"
	cniDel              row = "DEL of the CNI chain, ms"
	firstConnection     row = "sandbox to first connection, ms"
	podsStart           row = "start of all pods, s"
	policyEffect        row = "new policy to effect, ms"
	labelEffect         row = "remote pod's label to effect, ms"
	connectionTime      row = "a new connection, µs"
	packetTime          row = "a packet, µs"
	offloadedConnection row = "a new connection, Causeway with eBPF offload, µs"
	offloadedPacket     row = "a packet, Causeway with eBPF offload, µs"
	startRequests       row = "API requests for the start of all pods"
	restRequests        row = "API requests in 30 s at rest"
	openWatches         row = "open watches"
	longTermRequests    row = "the same with all watch renewals, computed"
	uplinkDefault       row = "silent uplink, both without BFD, s"
	uplinkBFD           row = "silent uplink, Causeway with BFD, s"
)

var rows = []row{nodeMemory, clusterMemory, restCPU, cniAdd, cniDel, firstConnection, podsStart, policyEffect, labelEffect,
	connectionTime, packetTime, offloadedConnection, offloadedPacket, startRequests, restRequests, longTermRequests, openWatches, uplinkDefault, uplinkBFD}

func median(xs []float64) float64 { return results.Percentile(xs, 50) }

func ratio(x float64) string {
	if x < 0.1 {
		return fmt.Sprintf("%.3f", x)
	}
	return results.Number(x)
}

// table returns the results of the complete pairs in Markdown.
func (s *samples) table() string {
	causeway, calico := s.Rounds[causewayName], s.Rounds[calicoName]
	pairs := min(len(causeway), len(calico))
	if pairs == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "`make bench-calico ARGS='-pairs %d -rest %gs'` on commit %s, against Calico %s: %s.\n\n",
		pairs, s.Setup.Rest.Seconds(), s.Commit, s.Setup.Calico, s.Setup.Machine)
	b.WriteString("| | Causeway | Calico | ratio | range of the ratio |\n|---|--:|--:|--:|---|\n")
	for _, name := range rows {
		var ours, theirs, ratios []float64
		for i := range pairs {
			if len(causeway[i].Samples[name]) == 0 || len(calico[i].Samples[name]) == 0 { // the pair ran without this part
				continue
			}
			ours, theirs = append(ours, median(causeway[i].Samples[name])), append(theirs, median(calico[i].Samples[name]))
			ratios = append(ratios, ours[len(ratios)]/theirs[len(ratios)])
		}
		if len(ratios) == 0 {
			continue
		}
		spread := "one pair"
		if len(ratios) > 1 {
			spread = ratio(slices.Min(ratios)) + "–" + ratio(slices.Max(ratios))
		}
		fmt.Fprintf(&b, "| %s | %s | %s | **%s** | %s |\n", name, results.Number(median(ours)), results.Number(median(theirs)), ratio(median(ratios)), spread)
	}
	return b.String() + "\n"
}

// breakdown lists the API requests by service account, verb and resource.
func (s *samples) breakdown() string {
	var b strings.Builder
	for _, name := range []row{openWatches, startRequests, restRequests} {
		mean := map[string]float64{}
		for _, rounds := range s.Rounds {
			for _, f := range rounds {
				for key, n := range f.Requests[name] {
					mean[key] += n / float64(len(rounds))
				}
			}
		}
		if len(mean) == 0 {
			continue
		}
		fmt.Fprintf(&b, "%s, mean of the rounds:\n", name)
		for _, key := range slices.Sorted(maps.Keys(mean)) {
			fmt.Fprintf(&b, "%8.1f  %s\n", mean[key], key)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

package flows

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"
)

// flowMetrics returns the recorder's samples by their names and labels.
func (n *node) flowMetrics(t *testing.T) map[string]uint64 {
	samples := map[string]uint64{}
	for line := range strings.Lines(sh(t, n, "curl -sf --unix-socket %s http://agent/metrics", socket)) {
		if rest, ok := strings.CutPrefix(line, "causeway_flow_"); ok && !strings.HasPrefix(rest, "offload") {
			name, text, _ := strings.Cut(strings.TrimSpace(rest), " ")
			value, err := strconv.ParseFloat(text, 64)
			must(t, err)
			samples[name] = uint64(value)
		}
	}
	return samples
}

func (c *cluster) metrics(t *testing.T) {
	r := route{from: c.n1.addPod(t, "measured", "pod"), to: c.n2.server, port: c.port()}
	seen := startCapture(t, r.from, r.port)
	r.request(t)
	c.agree(t, seen)
	const labels = `_total{action="allow",direction="egress",namespace="measured"}`
	all := sum(seen.read(t))
	want := map[string]uint64{"connections" + labels: 2, "packets" + labels: all.packets + all.replyPackets, "bytes" + labels: all.bytes + all.replyBytes}
	wait.Eventually(t, func() string {
		got := c.n1.flowMetrics(t)
		maps.DeleteFunc(got, func(name string, _ uint64) bool { return !strings.Contains(name, "measured") })
		return difference("metrics", got, want)
	})
}

// logFile checks the lines of flows.log, also after another program has rotated it (cilium#44725).
func (c *cluster) logFile(t *testing.T) {
	for _, rotate := range []string{"true", "mv flows.log rotated", ": >flows.log"} {
		c.n1.awaitSaved(t)
		sh(t, c.n1, "cd %s; %s", flowsDir, rotate)
		r := route{from: c.n1.client, to: c.n1.server, port: c.port()}
		seen := startCapture(t, r.from, r.port)
		r.request(t)
		c.agree(t, seen)
		all := sum(seen.read(t))
		want := map[string]totals{
			"Src Allow tcp front client back server": all,
			"Dst Allow tcp front client back server": {all.connections, all.replyPackets, all.replyBytes, all.packets, all.bytes},
		}
		wait.Eventually(t, func() string { return difference("flows.log after "+rotate, c.n1.logged(t, r.port), want) })
	}
}

// logged sums the complete lines of a port. The replies are the packets and bytes "in".
func (n *node) logged(t *testing.T, port uint16) map[string]totals {
	data, _ := os.ReadFile(n.Path(flowsDir + "/flows.log")) // it may not exist yet
	out := map[string]totals{}
	for line := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		var f map[string]any
		must(t, json.Unmarshal(line, &f))
		number := func(name string) uint64 { v, _ := f[name].(float64); return uint64(v) }
		if number("dest_port") == uint64(port) {
			key := strings.TrimSpace(fmt.Sprintln(f["reporter"], f["action"], f["proto"], f["source_namespace"], f["source_name"], f["dest_namespace"], f["dest_name"]))
			out[key] = out[key].plus(totals{number("num_connections_started"), number("packets_out"), number("bytes_out"), number("packets_in"), number("bytes_in")})
		}
	}
	return out
}

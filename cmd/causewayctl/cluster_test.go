package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// run runs causewayctl and returns what it prints, with single spaces between columns.
func run(args ...string) (string, error) {
	var out strings.Builder
	c := command(false)
	c.SetArgs(args)
	c.SetOut(&out)
	c.SetErr(&out)
	err := c.ExecuteContext(context.Background())
	if slices.Contains(args, "--json") {
		return out.String(), err
	}
	return regexp.MustCompile(` {2,}`).ReplaceAllString(out.String(), " | "), err
}

// example starts a fake cluster and returns its kubeconfig. Node a is healthy, b and c have faults, and "gone" does not
// respond.
func example(t *testing.T) string {
	addr, prefix := netip.MustParseAddr, netip.MustParsePrefix
	overlap := model.Problem{Object: model.Object{Kind: "IPPool", Name: "old"}, Field: ".spec.cidr", Message: "it overlaps another"}
	return (&fleettest.Cluster{
		Nodes: []string{"a", "b", "c", "gone"},
		Run: func(_ context.Context, node string, args []string) (string, error) {
			if node == "gone" {
				return "", errors.New("no agent answers")
			}
			var what any
			switch command := strings.TrimPrefix(strings.Join(args, " "), "--json "); command {
			case "status":
				st := status.Status{
					Node: node, Version: "v2", Ready: true, Now: time.Now(), Problems: []model.Problem{overlap}, Routes: status.Routes{ByOwner: map[string]int{"bgp": 7}},
					Peers:     []status.Peer{{Address: addr("192.0.2.1"), ASN: 65001, State: "Established", Resource: "tor"}},
					Endpoints: []model.Endpoint{{Namespace: "shop", Pod: "web-" + node, Addresses: []netip.Addr{addr("10.1.0." + map[string]string{"a": "1", "b": "2", "c": "2"}[node])}}},
				}
				if node == "a" {
					st.Peers = append(st.Peers, status.Peer{Address: addr("192.0.2.7"), State: "Established", Resource: "mesh"}, status.Peer{Address: addr("192.0.2.8"), State: "Established", Resource: "mesh"})
				}
				switch node {
				case "b":
					st.Peers[0].State, st.Peers[0].Error, st.Warnings = "Active", "connection refused", []string{"the disk is full"}
				case "c":
					st.Network, st.Now = &status.Network{NotReady: "no plugin"}, st.Now.Add(-time.Hour)
					st.Problems = append(st.Problems, model.Problem{Object: model.Object{Kind: "BGPPeer", Name: "spare"}, Field: ".spec.password", Message: "there is no Secret"})
				}
				what = st
			case "routes 10.1.0.0/26":
				k := &model.KernelRoute{Installed: true, Owner: "bgp", Route: "10.1.0.0/26 via 192.0.2.1 dev eth0"}
				if node == "b" {
					k = &model.KernelRoute{Others: []string{"bgp"}, Why: "no next hop is reachable"}
				}
				what = status.RouteList{Routes: []model.RouteReasons{{Prefix: prefix("10.1.0.0/26"), Kernel: k, Advertised: []model.AdvertisedRoute{
					{Peers: []netip.Addr{addr("192.0.2.1")}, Why: "BGPFilter tor: .spec.exportV4[1], Reject"},
				}}}}
			case "service shop/web":
				what = []model.ServiceRoute{ // only b reports that its service proxy is down
					{Address: addr("198.51.100.1"), Announced: true, Nodes: map[string][]string{"a": {"a", "b"}, "b": {"a"}, "c": {"a", "b"}}[node], Why: "it has an endpoint"},
					{Address: addr("198.51.100.1"), Nodes: map[string][]string{"a": {"c"}, "b": {"b", "c"}, "c": {"c"}}[node], Why: map[bool]string{true: "the service proxy is down", false: "it has none"}[node == "b"]},
				}
			case "service shop/none":
				what = []model.ServiceRoute{{Nodes: []string{"a", "b", "c", "gone"}, Why: "there is none"}}
			case "denied":
				d := status.Denied{Pods: map[netip.Addr]string{addr(map[string]string{"a": "10.1.0.1", "b": "10.1.0.2", "c": "10.1.0.3"}[node]): "shop/web-" + node}}
				if node == "c" {
					d.Error = "no NFLOG"
				}
				if node != "c" {
					d.Flows = []status.DeniedFlow{{
						Source: addr("10.1.0.3"), Destination: addr("10.1.0.2"), Protocol: "tcp", Port: 80, Times: 3, Staged: node == "a", Why: "NetworkPolicy shop/web ingress rule 0",
						Last: time.Now().Add(-map[string]time.Duration{"a": time.Hour, "b": 0}[node]),
					}}
				}
				what = d
			case "policy":
				what = status.PolicyDetail{Policies: []status.PolicyInForce{{
					ID: model.PolicyID{Kind: "NetworkPolicy", Namespace: "shop", Name: "web"}, Tier: "default", Endpoints: 2, Ingress: true,
					Rules: []status.PolicyRule{{Direction: "ingress", Action: "allow", Packets: 5}, {Direction: "ingress", Action: "deny", Packets: 1}},
				}}}
			default:
				return node + " ran " + strings.Join(args, " ") + "\n", nil
			}
			text, err := json.Marshal(what)
			return string(text), err
		},
	}).Start(t)
}

// TestCluster checks the cluster-wide tables: merged rows, most severe first, and unreachable nodes last.
func TestCluster(t *testing.T) {
	kubeconfig := example(t)
	for _, x := range []struct {
		args string
		want []string // lines, in this order
	}{
		{"nodes", []string{
			"NODE | READY", "c | no | v2 | 1 of 1 | 1 | 7 | 2 | the Node is not ready: no plugin; its clock differs from the other nodes by 1h0m",
			"b | yes | v2 | 0 of 1 | 1 | 7 | 1 | 1 BGP session is down: 192.0.2.1: connection refused; the disk is full", "a | yes | v2 | 3 of 3 | 1 | 7 | 1 | 1 problem: IPPool old: .spec.cidr: it overlaps another", "No answer | gone | no agent answers",
		}},
		{"peers", []string{"NODE | PEER", "b | 192.0.2.1 | 65001 | tor | Active", "c | - | - | spare | None | - | - | - | - | .spec.password: there is no Secret", "a | 192.0.2.1 | 65001 | tor | Established", "a | 2 nodes | - | mesh | Established", "c | ", "No answer"}},
		{"addresses", []string{"NODE | ADDRESSES", "b | 10.1.0.2 | shop/web-b", "c | 10.1.0.2 | shop/web-c", "a | 10.1.0.1 | shop/web-a", "No answer"}},
		{"problems", []string{"EFFECT", "Warning | b | the disk is full", "Not applied | all 3 | IPPool", "Not applied | c | BGPPeer spare", "No answer"}},
		{"routes 10.1.0.0/26", []string{
			"PREFIX", "10.1.0.0/26 | b | kernel | not installed | no next hop is reachable", "10.1.0.0/26 | all 3 | to 192.0.2.1 | not advertised | BGPFilter tor: .spec.exportV4[1], Reject",
			"10.1.0.0/26 | a, c | kernel | installed, owner bgp | 10.1.0.0/26 via 192.0.2.1 dev eth0", "No answer",
		}},
		{"service shop/web", []string{"ADDRESS", "198.51.100.1 | no | c | it has none", "198.51.100.1 | no | b | the service proxy is down", "198.51.100.1 | yes | a | it has an endpoint", "No answer"}},
		{"service shop/none", []string{"ADDRESS", "- | no | all 3 | there is none", "No answer"}},
		{"policy", []string{"TIER", "default | last | NetworkPolicy shop/web | 3 | 6 | ingress | 15 | 3 | 0", "No answer"}},
		{"denied web-c", []string{
			"NODE | FROM", "b | shop/web-c (10.1.0.3) | shop/web-b (10.1.0.2) | tcp 80 | 3 | 0s ago | denied | NetworkPolicy shop/web ingress rule 0",
			"a | shop/web-c (10.1.0.3) | shop/web-b (10.1.0.2) | tcp 80 | 3 | 1h0m0s ago | would be denied", "c | - | - | - | - | - | - | no NFLOG", "No answer",
		}},
	} {
		out, err := run(append(strings.Fields(x.args), "--kubeconfig", kubeconfig, "--timeout", "5m")...)
		if err == nil || err.Error() != "1 node did not answer" {
			t.Errorf("%s: %v", x.args, err)
		}
		lines := strings.Split(strings.TrimSpace(out), "\n")
		ok := len(lines) == len(x.want)
		for i := range min(len(lines), len(x.want)) {
			ok = ok && strings.HasPrefix(lines[i], x.want[i])
		}
		if !ok {
			t.Errorf("%s prints\n%s\nwant\n%s", x.args, out, strings.Join(x.want, "\n"))
		}
	}
	out, _ := run("nodes", "--json", "--kubeconfig", kubeconfig, "--timeout", "5m")
	var got struct {
		Nodes  map[string]status.Status
		Silent []fleet.Unreachable
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || len(got.Nodes) != 3 || got.Nodes["b"].Peers[0].State != "Active" || len(got.Silent) != 1 || got.Silent[0].Node != "gone" {
		t.Errorf("as JSON: %v\n%s", err, out)
	}
}

// TestIPAMCheck checks that findings which persist over two readings are reported.
func TestIPAMCheck(t *testing.T) {
	addr := netip.MustParseAddr
	node, handle := "a", "k8s-pod-network.c9"
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b"},
		Run: func(_ context.Context, node string, _ []string) (string, error) {
			st := status.Status{Node: node, Pools: []status.Pool{{Name: "p", CIDR: netip.MustParsePrefix("10.1.0.0/29")}}}
			st.Endpoints = []model.Endpoint{{Namespace: "shop", Pod: "web-" + node, Addresses: []netip.Addr{addr("10.1.0.1")}}}
			text, err := json.Marshal(st)
			return string(text), err
		},
		Blocks: []v3.IPAMBlock{{Spec: v3.IPAMBlockSpec{
			CIDR: "10.1.0.0/30", Allocations: []*int{nil, nil, new(int), nil}, Unallocated: []int{0, 1, 3},
			Attributes: []v3.AllocationAttribute{{HandleID: &handle, ActiveOwnerAttrs: map[string]string{"node": node}}},
		}}},
	}).Start(t)
	out, err := run("ipam", "check", "--settle", "0s", "--kubeconfig", kubeconfig, "--timeout", "5m")
	if err == nil || !strings.Contains(err.Error(), "3 addresses") {
		t.Errorf("ipam check: %v", err)
	}
	for _, want := range []string{
		"p | 10.1.0.0/29 | 1 | 4 | 1 | 0 | 0 | 50 %", "used twice | 10.1.0.1 | shop/web-a on a, and shop/web-b on b",
		"unrecorded | 10.1.0.1", "leaked | 10.1.0.2 | block 10.1.0.0/30 allocates it to k8s-pod-network.c9 on a",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("ipam check lacks %q:\n%s", want, out)
		}
	}
}

// TestOneNodeOfACluster checks that --node runs the command on that node with the same arguments.
func TestOneNodeOfACluster(t *testing.T) {
	kubeconfig := example(t)
	for args, want := range map[string]string{
		"peers":                              "a ran peers",
		"trace --from x/y --to 10.0.0.1":     "a ran trace --from=x/y --to=10.0.0.1",
		"routes --peer 192.0.2.1 10.0.0.0/8": "a ran routes --peer=192.0.2.1 10.0.0.0/8",
		"drain --uplink eth1":                "a ran drain --uplink=eth1",
		"drain --undo":                       "a ran drain --undo=true",
	} {
		out, err := run(append(strings.Fields(args), "--node", "a", "--kubeconfig", kubeconfig, "--timeout", "5m")...)
		if err != nil || strings.TrimSpace(out) != want {
			t.Errorf("%s: %q, %v; want %q", args, out, err, want)
		}
	}
	for args, want := range map[string]string{
		"peers --node x":      "the cluster has no such node",
		"nodes --node x":      "the cluster has no such node",
		"ipam check --node a": "remove --node",
		"trace":               "select it with --node",
		"routes":              "specify a PREFIX",
	} {
		if _, err := run(append(strings.Fields(args), "--kubeconfig", kubeconfig, "--timeout", "5m")...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", args, err, want)
		}
	}
}

// TestClusterSelection checks when the local agent is queried and when a cluster is.
func TestClusterSelection(t *testing.T) {
	here := t.TempDir()
	for _, x := range []struct {
		args         string
		node, plugin bool
		cluster      bool
	}{
		{"", true, false, false},
		{"", false, false, true},
		{"", true, true, true},
		{"--node x", true, false, true},
		{"--kubeconfig x", true, false, true},
		{"--socket /x", false, false, false},
		{"--socket /x", true, true, false},
		{"--json", true, false, false},
	} {
		socket, asJSON := filepath.Join(here, map[bool]string{true: "agent.sock", false: "none/agent.sock"}[x.node]), false
		c := &cluster{socket: &socket, json: &asJSON, plugin: x.plugin}
		cmd := nodesCommand()
		cmd.Flags().String("socket", "", "")
		cmd.Flags().Bool("json", false, "")
		c.flags(cmd.Flags())
		if err := cmd.ParseFlags(strings.Fields(x.args)); err != nil {
			t.Fatal(err)
		}
		if got := c.isSelected(cmd.Flags()); got != x.cluster {
			t.Errorf("%+v: cluster selected: %v", x, got)
		}
	}
}

// TestOnANode checks that commands query the agent at --socket if no cluster flag is set.
func TestOnANode(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "agent.sock")
	srv := status.NewServer(status.Config{
		Socket: socket, Read: func() status.Status {
			return status.Status{Node: "here", Problems: []model.Problem{{Message: "test problem"}}}
		},
		Ready: func() error { return nil }, Live: func() error { return nil },
		Routes: func(_ context.Context, q model.RouteQuery) (status.RouteList, error) {
			return status.RouteList{More: 7, Routes: []model.RouteReasons{{Prefix: q.Prefix, Origin: fmt.Sprintf("peer %s, covering %v", q.Peer, q.Covering)}}}, nil
		},
	})
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- srv.Run(ctx) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	for _, err := os.Stat(socket); err != nil; _, err = os.Stat(socket) {
		select {
		case err := <-ended:
			t.Fatal(err)
		default:
		}
	}
	for args, want := range map[string]string{
		"problems":                         "test problem",
		"routes --peer 192.0.2.1 10.0.0.9": "10.0.0.9/32 | this node | originated | peer 192.0.2.1, covering true\nand 7 more prefixes",
		"routes 10.0.0.9/8":                "10.0.0.0/8 | this node | originated | peer invalid IP, covering false",
	} {
		if out, err := run(append(strings.Fields(args), "--socket", socket)...); err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: %q, %v", args, out, err)
		}
	}
	for args, want := range map[string]string{"routes 10.0.0.0/99": "must be a prefix", "routes --peer tor": "must be the address of a BGP peer"} {
		if _, err := run(append(strings.Fields(args), "--socket", socket)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

// TestClocksInAnUpgrade checks that older agents, which do not report their time, cause no clock skew warning.
func TestClocksInAnUpgrade(t *testing.T) {
	for _, withClock := range []int{0, 1, 3} {
		kubeconfig := (&fleettest.Cluster{
			Nodes: []string{"n0", "n1", "n2"},
			Run: func(_ context.Context, node string, _ []string) (string, error) {
				st := status.Status{Node: node, Ready: true}
				if node < fmt.Sprint("n", withClock) {
					st.Now = time.Now()
				}
				text, err := json.Marshal(st)
				return string(text), err
			},
		}).Start(t)
		out, err := run("nodes", "--kubeconfig", kubeconfig, "--timeout", "5m")
		if err != nil || !strings.Contains(out, "n2 | yes") || strings.Contains(out, "clock") {
			t.Errorf("%d of 3 report their time: %v\n%s", withClock, err, out)
		}
	}
}

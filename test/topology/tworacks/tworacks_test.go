// Package tworacks runs the two-rack topology: FRR ToRs and spine, eBGP on every link, two uplinks a node. The scenarios
// are numbered; each leaves the fabric as it found it.
package tworacks

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/scenario"
	"github.com/causeway-net/causeway/test/topology/uplinks"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

const podsPerNode = 3

func TestTwoRacks_Slow(t *testing.T) {
	f := start(t, scenario.UpWithLongHoldTime(t, "two-racks"))
	scenario.Run(t, f, "01 pods talk across racks", podsTalk)
	scenario.Run(t, f, "02 the spine reaches pods", spineReachesPods)
	scenario.Run(t, f, "03 learned routes use both uplinks", healthy)
	scenario.Run(t, f, "04 the stock gobgp CLI", uplinks.GoBGPCLI)
	scenario.Run(t, f, "05 the speaker is unprivileged", uplinks.SpeakerRights)
	scenario.Run(t, f, "06 an edit bounces only the session it must", uplinks.EditPeer)
	scenario.Run(t, f, "11 the agent is killed at every step of ADD", uplinks.KilledInADD)
}

func TestTwoRacks_Timing(t *testing.T) {
	f := start(t, scenario.Up(t, "two-racks"))
	scenario.Run(t, f, "07 an uplink is cut", uplinks.UplinkCut)
	scenario.Run(t, f, "08 a ToR restarts gracefully", uplinks.ToRRestart)
	scenario.Run(t, f, "09 the agent is killed", uplinks.AgentKilled)
	scenario.Run(t, f, "10 the speaker is killed", uplinks.SpeakerKilled)
	scenario.Run(t, f, "12 a peer sends malformed messages", uplinks.HostilePeer)
	scenario.Run(t, f, "13 a restarted ToR waits for a late node", lateNode)
}

// start waits for the sessions and adds the pods.
func start(t *testing.T, up *scenario.Fabric) *uplinks.Fabric {
	f := &uplinks.Fabric{
		Fabric: up, ToR: "tor1a", Port: "eth2", Far: "n3", ASN: "65111", FarASN: "65211",
		PeerLine: "  peerIP: 10.1.11.0\n", Peers: peers,
		Rogue: uplinks.Rogue{Host: "spine", Target: netip.MustParseAddr("10.1.11.1"), RouteCommands: func() ([][]string, error) {
			return [][]string{
				{"tor1a", "ip", "route", "replace", uplinks.RogueAddr.String(), "via", "10.255.11.0"},
				{"n1", "ip", "route", "replace", uplinks.RogueAddr.String(), "via", "10.1.11.0"},
				{"spine", "ip", "route", "replace", "10.1.11.1", "via", "10.255.11.1"},
			}, nil
		}},
	}
	f.Back = func(ctx context.Context, blocks []netip.Prefix) error {
		return overBothToRs(ctx, f.Node("spine"), blocks)
	}
	f.WaitEstablished(t, 30*time.Second)
	f.AddPods(t, podsPerNode)
	return f
}

func healthy(t *testing.T, f *uplinks.Fabric) { f.AwaitHealthy(t) }

// peers are the ToRs' addresses on their links to a node.
func peers(n *lab.Node, v6 bool) ([]netip.Addr, error) {
	var out []netip.Addr
	for uplink := 1; uplink <= 2; uplink++ {
		link := strings.TrimPrefix(n.Name(), "n") + fmt.Sprint(uplink)
		if v6 {
			out = append(out, netip.MustParseAddr("fd00:1:"+link+"::1"))
		} else {
			out = append(out, netip.MustParseAddr("10.1."+link+".0"))
		}
	}
	return out, nil
}

func podsTalk(t *testing.T, f *uplinks.Fabric) {
	if len(f.Pods) != 4*podsPerNode {
		t.Fatalf("%d pods", len(f.Pods))
	}
	f.PodsTalk(t, 20*time.Second)
}

func spineReachesPods(t *testing.T, f *uplinks.Fabric) {
	scenario.Reach(t, 10*time.Second, []traffic.Endpoint{{Space: f.Node("spine")}}, f.Endpoints())
}

// overBothToRs returns nil when the spine has two ways to each of the blocks.
func overBothToRs(ctx context.Context, spine *lab.Node, blocks []netip.Prefix) error {
	for _, block := range blocks {
		family := "-4"
		if block.Addr().Is6() {
			family = "-6"
		}
		out, err := spine.Exec(ctx, "ip", family, "route", "show", block.String())
		if err != nil {
			return err
		}
		if strings.Count(out, "nexthop") != 2 {
			return fmt.Errorf("the spine has not two ways to %s: %s", block, out)
		}
	}
	return nil
}

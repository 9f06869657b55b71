package lossy

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/test/docs/page"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestLongGuide follows the guide. The lab has no Kubernetes, so each command runs on the nodes. From the drain on, the
// pods may lose no packet: not while the agent restarts, the optic is replaced, or the uplink is restored.
func TestLongGuide(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../../docs/guides/lossy-links.md")
	kerneltest.Must(t, err)
	b := up(t, Options{})
	pods := b.connectPods()
	fault := Fault{Kind: Uplink, Device: Nodes[0], Direction: in, Percent: 2}
	b.inject(fault)
	for _, step := range page.Steps(string(guide)) {
		command := strings.NewReplacer("kubectl causeway", "causewayctl", " --node n1", "").Replace(step.Command)
		_, mode, annotates := strings.Cut(command, "link-probes=")
		switch {
		case annotates:
			b.manifests.Write(t, "bgp.yaml", BGPConfiguration(mode))
			b.awaitIdle()
			continue
		case strings.Contains(command, "--undo"):
			b.restart("n1", syscall.SIGKILL)
			b.replaceOptic(fault)
		case strings.Contains(command, "--links"):
			for _, n := range Nodes[1:] {
				b.sh(n.Name, "causewayctl link-probes 45s")
			}
		}
		output := b.sh("n1", command+" 2>&1 || true")
		t.Logf("$ %s\n%s", command, output)
		if !step.Matches(output) {
			t.Errorf("the guide has another output for %s", step.Command)
		}
		if strings.Contains(command, "drain --uplink") {
			pods.takeLosses(t)
			b.countPodPackets()
		}
	}
	eachSecond.Until(t, "the pods use the uplink in both directions", func() bool {
		received, sent := b.podPackets()
		return received && sent
	})
	if lost, last := pods.takeLosses(t); lost > 0 {
		sandbox.Interrupted(t, sandbox.PausedAt(last), "the pods lost %d packets, the last at %s", lost, last)
	}
	// The probes must find a fault again after the link was down.
	b.await(b.begin(fault), leftAre("n1/eth1"))
	if output := b.sh("n1", "causewayctl drain --undo --uplink eth1"); !strings.Contains(output, "is in service") {
		t.Errorf("--undo of a left uplink: %s", output)
	}
	kerneltest.Must(t, leftAre()(b.statuses()))
}

// replaceOptic takes the carrier of n1/eth1 for some seconds, and ends the fault.
func (b *bed) replaceOptic(f Fault) {
	port := Nodes[0].Ports[0].Peer
	kerneltest.Must(b.t, b.Node(port.Device.Name).LinkDown(port.Name))
	time.Sleep(5 * time.Second)
	b.clear(f)
	kerneltest.Must(b.t, b.Node(port.Device.Name).LinkUp(port.Name))
	b.sh(port.Device.Name, fmt.Sprintf("ip address replace %s/64 dev %s nodad", port.IPv6, port.Name))
	b.WaitEstablished(b.t, 2*time.Minute)
	time.Sleep(3 * time.Second)
	if received, sent := b.podPackets(); received || sent {
		b.t.Errorf("the pods use the drained uplink: in %t, out %t", received, sent)
	}
}

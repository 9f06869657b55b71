package watch_test

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/controller/podserver"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
)

const webAddress = "10.244.9.1/32"

// TestPodStream_Timing follows an agent through the failures of one replica. It never has to watch the pods.
func TestPodStream_Timing(t *testing.T) {
	streamCluster(t)
	a := servePods(t, podserver.Options{Address: replicaA})
	s := subscribe(t, false)
	s.awaitPods(replicaA, "")
	s.allows(webAddress)

	// A notification with the full UID applies before the status has the address, and survives a change of the replica.
	podAt(t, "new", "n2", "")
	s.Policies().Announced("n2", "prod", "new", setApp(t, "new", "web"), []netip.Addr{netip.MustParseAddr("10.244.9.2")})
	s.allows(webAddress, "10.244.9.2/32")
	b := servePods(t, podserver.Options{Address: replicaB})
	a.stop()
	s.awaitPods(replicaB, "")
	s.allows(webAddress, "10.244.9.2/32")
	s.expectRemovals(0)

	// The replica still sends heartbeats, but misses a deletion.
	servePods(t, podserver.Options{Address: replicaA})
	b.watchStalled.Store(true)
	remove(t, "v1/pods", "prod", "new")
	s.awaitPods(replicaA, "")
	s.allows(webAddress)

	// A late notification of the address's previous owner has no lasting effect.
	s.Reassigned("n2", announce.Pod{Namespace: "prod", Name: "gone", Addresses: []netip.Addr{netip.MustParseAddr("10.244.9.1")}})
	s.allows()
	s.allows(webAddress)

	// The name moves to this node and back, as that of a StatefulSet's pod does.
	for _, move := range [][2]string{{"n1", "10.244.0.7"}, {"n2", "10.244.9.7"}} {
		remove(t, "v1/pods", "prod", "web")
		podAt(t, "web", move[0], move[1])
		s.allows(move[1] + "/32")
	}
	if s.watchedPods.Load() {
		t.Error("the agent watched all pods while a replica was current")
	}
}

// TestPodStreamBlackholed_Timing drops the stream's packets without a reset. A frozen controller looks the same.
func TestPodStreamBlackholed_Timing(t *testing.T) {
	streamCluster(t)
	podAt(t, "stable", "n2", "10.244.9.9")
	setApp(t, "stable", "web")
	servePods(t, podserver.Options{Address: replicaA})
	s := subscribe(t, true)
	s.awaitPods(kube.PodsFromWatch, replicaA)
	s.allows(webAddress, "10.244.9.9/32")
	s.blackholed.Store(false)
	s.awaitPods(replicaA, "")
	s.expectRemovals(0)

	s.blackholed.Store(true)
	remove(t, "v1/pods", "prod", "web")
	podAt(t, "intruder", "n2", "10.244.9.1")
	reassign := func(node, address string) {
		s.Reassigned(node, announce.Pod{Namespace: "prod", Name: "intruder", Addresses: []netip.Addr{netip.MustParseAddr(address)}})
		s.Policies().Flush()
	}
	reassign("n3", "10.244.9.9") // a node cannot remove another node's pod
	reassign("n2", "10.244.9.1")
	s.expectRemovals(1)
	s.awaitPods(replicaA, "no heartbeat")
	s.see("the hold of new pods", func() bool { return s.behind })
	s.awaitPods(kube.PodsFromWatch, replicaA)
	s.allows("10.244.9.9/32")

	setApp(t, "stable", "other")
	s.allows()
	s.blackholed.Store(false)
	s.awaitPods(replicaA, "")
	s.allows()
	s.expectRemovals(1)
}

// TestPodStreamOlderReplica has a replica that still counts as current, but lacks a change that the agent has applied.
func TestPodStreamOlderReplica(t *testing.T) {
	streamCluster(t)
	a := servePods(t, podserver.Options{Address: replicaA})
	s := subscribe(t, false)
	s.allows(webAddress)
	servePods(t, podserver.Options{Address: replicaB}).watchStalled.Store(true)
	podAt(t, "new", "n2", "10.244.9.2")
	setApp(t, "new", "web")
	s.allows(webAddress, "10.244.9.2/32")
	a.stop()
	s.awaitPods(kube.PodsFromWatch, replicaB)
	s.allows(webAddress, "10.244.9.2/32")
	s.expectRemovals(0)
}

// TestPodStreamAPIRestart_Timing restarts the API server, and then restores etcd to an older state.
// It needs an idle machine, because the agent waits only ten seconds for a replica.
func TestPodStreamAPIRestart_Timing(t *testing.T) {
	streamCluster(t)
	a := servePods(t, podserver.Options{Address: replicaA})
	s := subscribe(t, false)
	s.allows(webAddress)
	a.watchStalled.Store(true) // only the replica's next list shows this deletion
	remove(t, "v1/pods", "prod", "web")
	restore, err := server.Backup()
	if err != nil {
		t.Fatal(err)
	}
	a.watchStalled.Store(false)
	s.allows()

	podAt(t, "web", "n2", "10.244.9.1")
	for range 150 {
		setApp(t, "web", "other")
		setApp(t, "web", "web")
	}
	s.allows(webAddress)
	if err := restore(); err != nil {
		t.Fatal(err)
	}
	s.allows()
	s.awaitPods(replicaA, "")
	if s.watchedPods.Load() {
		t.Error("the agent watched all pods while the controller ran")
	}
}

// TestPodStreamSettings changes the conditions under which a replica serves.
func TestPodStreamSettings(t *testing.T) {
	streamCluster(t)
	s := subscribe(t, false)
	servePods(t, podserver.Options{Address: replicaA, MinNodes: 3})
	occupant, err := net.Listen("tcp", replicaA)
	if err != nil {
		t.Fatalf("the replica of a small cluster listens: %v", err)
	}
	defer occupant.Close()
	apply(t, nodeObject("n3", "10.0.0.3"))
	servePods(t, podserver.Options{Address: replicaA}).stop() // an occupied port does not keep a replica unready
	s.awaitPods(kube.PodsFromWatch, "")
	s.allows(webAddress)
	occupant.Close()
	s.awaitPods(replicaA, "")

	setAnnounceKey(t, "")
	s.awaitPods(kube.PodsFromWatch, "")
	setAnnounceKey(t, "b")
	s.awaitPods(replicaA, "")

	// The leader of an older release deletes the object.
	shards := clients(t, server.Config).Metadata.Resource(nodeshard.Resource)
	if err := shards.Delete(t.Context(), nodeshard.ReplicasName, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	subscribe(t, false).awaitPods(replicaA, "")

	remove(t, "v1/nodes", "", "n2")
	remove(t, "v1/nodes", "", "n3")
	s.awaitPods(kube.PodsFromWatch, "")
	s.allows(webAddress)
	s.expectRemovals(0)
}

// TestPodStreamAddressChange gives the replica's host another address, which its kubelet reports a moment later.
func TestPodStreamAddressChange(t *testing.T) {
	const before, after = "198.51.100.1", "198.51.100.2"
	address := func(verb, a string) {
		t.Helper()
		if out, err := exec.Command("ip", "address", verb, a+"/32", "dev", "lo").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	streamCluster(t)
	address("add", before)
	r := servePods(t, podserver.Options{Address: "[" + before + "]:5473"})
	s := subscribe(t, false)
	s.awaitPods(before+":5473", "")

	address("del", before)
	address("add", after)
	defer address("del", after)
	eventually(t, "an unready replica", func() bool { return r.ready() != nil }, func() string { return "" })
	patch := fmt.Appendf(nil, `{"status":{"addresses":[{"type":"InternalIP","address":%q}]}}`, after)
	if _, err := clients(t, server.Config).Core.CoreV1().Nodes().Patch(t.Context(), "n2", types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		t.Fatal(err)
	}
	s.awaitPods(after+":5473", "")
	if err := r.ready(); err != nil {
		t.Error(err)
	}
	s.allows(webAddress)
	s.expectRemovals(0)
}

package virtcontroller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

var operations = flag.Int("operations", 250, "the number of random operations for each release")

// TestLongRandomOperations starts with an older release. It upgrades the controller and the agents between operations.
func TestLongRandomOperations(t *testing.T) {
	for i, release := range []string{"0.5.0", "0.6.0"} {
		t.Run(release, func(t *testing.T) {
			seed := sandbox.Seed()
			t.Logf("CAUSEWAY_TEST_SEED=%d", seed)
			program, err := filepath.Abs(filepath.Join(root, ".cache", release, "causeway"))
			must(t, err)
			w := &walk{bed: up(t, program), t: t, release: release, random: rand.New(rand.NewPCG(seed, uint64(i))), counts: map[string]int{}}
			w.old = append(w.hosts.names(), "controller")
			w.startKubeVirt(t, seed)
			for name, with := range map[string]binding{"bridge-a": bridge, "bridge-b": bridge, "bridge-c": bridge, "masquerade": masquerade, "multus": multus} {
				m, err := w.create(t.Context(), name, with)
				must(t, err)
				w.machines = append(w.machines, m)
			}
			slices.SortFunc(w.machines, func(a, b *machine) int { return strings.Compare(a.name, b.name) })
			for w.total < *operations && !t.Failed() {
				must(t, w.round(t.Context()))
			}
			t.Log(w.total, "operations:", w.counts)
			must(t, w.deleteAll(t.Context()))
		})
	}
}

type walk struct {
	*bed
	t        *testing.T
	random   *rand.Rand
	release  string
	old      []string // the nodes, and "controller", that still run the release
	machines []*machine
	counts   map[string]int
	total    int
}

func (w *walk) count(operation, subject string) {
	w.counts[operation]++
	w.total++
	w.t.Logf("%d: %s %s", w.total, operation, subject)
}

func (w *walk) hasPersistence(node string) bool {
	return w.release != "0.5.0" || !slices.Contains(w.old, node)
}

// round runs one operation on each machine at the same time, and sometimes one on a node.
func (w *walk) round(ctx context.Context) error {
	var wg sync.WaitGroup
	errs := make([]error, len(w.machines))
	for i, m := range w.machines {
		name, operation := w.choose(m)
		if name != "keep running" {
			w.count(name, m.name)
		}
		wg.Go(func() { errs[i] = operation(ctx) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := w.changeNode(ctx); err != nil {
		return err
	}
	for _, m := range w.machines {
		if err := m.settle(ctx); err != nil {
			return err
		}
	}
	if len(w.old) > 0 {
		return nil
	}
	return await(ctx, "nothing has leaked", func() error { return w.checkLeaks(ctx) })
}

func (w *walk) choose(m *machine) (string, func(context.Context) error) {
	// The older releases cannot migrate a bridged guest, or one with a sidecar, and do not survive every cancellation.
	mixed := len(w.old) > 0
	mayMigrate := !mixed || w.release == "0.6.0" && m.binding == bridge
	phase := phases[w.random.IntN(len(phases)-1)]
	switch dice := w.random.IntN(10); {
	case !m.running:
		return "start", func(ctx context.Context) error { return m.start(ctx, w.hasPersistence) }
	case mixed && dice > 2 && !mayMigrate:
		return "keep running", m.settle
	case dice <= 1 && !m.mustBeRefused(), !mayMigrate:
		return "stop", m.stop
	case dice <= 5 && m.mustBeRefused():
		return "migrate, refused", m.migrate
	case dice <= 5 || mixed:
		return "migrate", m.migrate
	case dice <= 8:
		return "cancel at " + cmp.Or(phase, "once"), func(ctx context.Context) error { return m.interrupt(ctx, phase, false) }
	}
	return "stop during a migration", func(ctx context.Context) error { return m.interrupt(ctx, phase, true) }
}

func (w *walk) changeNode(ctx context.Context) error {
	names := w.hosts.names()
	node := names[w.random.IntN(len(names))]
	switch dice := w.random.IntN(8); {
	case len(w.old) > 0:
		return w.upgrade(ctx, w.random.IntN(len(w.old)))
	case dice == 0:
		w.count("drain", node)
		return errors.Join(w.drain(ctx, node), w.setTaints(ctx, node, ""))
	case dice == 1:
		w.count("replace a node", node)
		return w.replace(ctx, node)
	}
	return nil
}

func (w *walk) upgrade(ctx context.Context, i int) error {
	name := w.old[i]
	w.count("upgrade", name)
	w.old = slices.Delete(w.old, i, i+1)
	if name == "controller" {
		return w.runController(ctx, thisTree)
	}
	return runAgent(ctx, w.hosts.get(name), thisTree)
}

// drain lets virt-controller evacuate a node. A guest that cannot migrate is restarted, as its event advises.
func (w *walk) drain(ctx context.Context, node string) error {
	var restarted []*machine
	for _, m := range w.machines {
		if m.node() != node || !m.mustBeRefused() {
			continue
		}
		restarted = append(restarted, m)
		if err := m.stop(ctx); err != nil {
			return err
		}
	}
	errs := []error{w.setTaints(ctx, node, `{"key": "kubevirt.io/drain", "effect": "NoSchedule"}`)}
	for _, m := range restarted {
		errs = append(errs, m.start(ctx, w.hasPersistence))
	}
	for _, m := range w.machines {
		errs = append(errs, await(ctx, m.name+" has left "+node, func() error {
			if m.node() == node {
				return errors.Join(errors.New("it runs there"), m.isQuiet())
			}
			return m.isQuiet()
		}))
	}
	return errors.Join(errs...)
}

// replace drains a node, switches it off while a machine migrates to it, and joins a new one.
func (w *walk) replace(ctx context.Context, node string) error {
	host := w.hosts.get(node)
	if err := errors.Join(w.drain(ctx, node), w.setTaints(ctx, node, "")); err != nil {
		return err
	}
	if err := w.loseTarget(ctx, node); err != nil {
		return err
	}
	err := errors.Join(w.kube.Core.Nodes().Delete(ctx, node, metav1.DeleteOptions{}), w.join(ctx, host, thisTree))
	if err != nil {
		return err
	}
	return w.runOrdinaryPod(ctx, host)
}

// loseTarget requires that a machine migrates again while the target of its last migration has no power.
func (w *walk) loseTarget(ctx context.Context, node string) error {
	i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.running && m.binding == bridge && m.isPersistent() })
	if i < 0 {
		return errors.Join(w.powerOff(ctx, node), w.deletePodsOf(ctx, node))
	}
	m := w.machines[i]
	w.count("lose the target", m.name)
	m.stall(true)
	name, err := m.beginMigration(ctx, node)
	if err == nil {
		err = errors.Join(m.awaitPhase(ctx, name, "Running"), w.powerOff(ctx, node), w.deletePodsOf(ctx, node), m.settle(ctx))
	}
	if err != nil {
		return err
	}
	m.stall(false)
	return m.migrate(ctx)
}

// runOrdinaryPod needs a block for the new node.
func (w *walk) runOrdinaryPod(ctx context.Context, host *lab.Node) error {
	const name = "ordinary"
	uid, err := w.kube.CreatePod(ctx, kubelab.NewPod(host.Spec.Env["CAUSEWAY_NODE_NAME"], namespace, name))
	if err != nil {
		return err
	}
	err = await(ctx, "the new node starts a pod", func() error {
		_, err := host.AddPod(ctx, name, lab.PodOptions{UID: uid})
		return err
	})
	return errors.Join(err, host.DeletePod(ctx, name), w.kube.DeletePod(ctx, namespace, name))
}

func (b *bed) blocks(ctx context.Context) (out []*ipam.Block, err error) {
	data, err := b.kube.Core.RESTClient().Get().AbsPath("/apis/projectcalico.org/v3/ipamblocks").SetHeader("Accept", "application/json").DoRaw(ctx)
	if err != nil {
		return nil, err
	}
	var list v3.IPAMBlockList
	if err := json.Unmarshal(data, &list); err != nil {
		return nil, err
	}
	for i := range list.Items {
		block, err := manifest.FromV3(&list.Items[i])
		if err != nil {
			return nil, err
		}
		out = append(out, block)
	}
	return out, nil
}

// checkLeaks compares the blocks with the machines. It also requires agents without problems.
func (w *walk) checkLeaks(ctx context.Context) error {
	want := map[string]string{} // the holders of each address, as "ACTIVE/ALTERNATE"
	for _, m := range w.machines {
		if m.persistent.IsValid() {
			want[m.persistent.String()] = "/"
		}
		if node, address := m.where(); m.running {
			want[address.String()] = node + "/"
		}
	}
	blocks, err := w.blocks(ctx)
	got := map[string]string{}
	for _, b := range blocks {
		if b.Node() == "" && b.Free() == len(b.Slots) || b.Node() != "" && w.hosts.get(b.Node()) == nil {
			return fmt.Errorf("block %s has the owner %q and %d free addresses", b.CIDR, b.Node(), b.Free())
		}
		for i, s := range b.Slots {
			node, isStash := strings.CutPrefix(s.Handle, ipam.StashPrefix)
			if s.Handle != "" && (!isStash || w.hosts.get(node) == nil) {
				got[b.Addr(i).String()] = s.Attrs[ipam.AttrNode] + "/" + s.Alternate[ipam.AttrNode]
			}
		}
	}
	if err != nil || !maps.Equal(got, want) {
		return errors.Join(err, fmt.Errorf("the blocks have %v, want %v", got, want))
	}
	for _, node := range w.hosts.names() {
		if st, err := fabric.Status(ctx, w.hosts.get(node)); err != nil || len(st.Problems) > 0 {
			return errors.Join(err, fmt.Errorf("%s has the problems %v", node, st.Problems))
		}
	}
	return nil
}

func (w *walk) deleteAll(ctx context.Context) error {
	w.machines = nil
	if err := w.resource(kubevirt.Machines).DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}); err != nil {
		return err
	}
	return await(ctx, "all addresses are freed", func() error { return w.checkLeaks(ctx) })
}

package live

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/test/calicodiff/policies"
	"github.com/causeway-net/causeway/test/sandbox"
)

// felix is Calico's Felix in the lab, with its default dataplane, iptables.
type felix struct {
	*calico
	cmd    *exec.Cmd // nil while it is stopped
	log    *os.File
	marker netip.Addr // of the last sync
}

func newFelix(c *calico) *felix {
	log, err := os.Create(filepath.Join(c.t.TempDir(), "felix.log"))
	c.must(err)
	f := &felix{calico: c, log: log, marker: netip.MustParseAddr("100.64.0.0")}
	c.t.Cleanup(func() {
		f.stop()
		log.Close()
	})
	f.forwardAPI()
	return f
}

// forwardAPI makes the API server reachable on the lab's loopback address.
func (f *felix) forwardAPI() {
	address := fmt.Sprint("127.0.0.1:", policies.APIPort)
	var listener net.Listener
	f.must(f.lab.Within(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	f.t.Cleanup(func() { listener.Close() })
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // Felix connects again
		to.Close()
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", address)
			if err != nil {
				client.Close()
				continue
			}
			go relay(client, server)
			go relay(server, client)
		}
	}()
}

// pause keeps Felix from programming each object of a set on its own, which only costs time.
func (f *felix) pause() {
	if f.cmd != nil {
		f.must(f.cmd.Process.Signal(syscall.SIGSTOP))
	}
}

// resume continues Felix, or starts it.
func (f *felix) resume() {
	if f.cmd != nil {
		f.must(f.cmd.Process.Signal(syscall.SIGCONT))
		return
	}
	const private = `mount -t tmpfs none /run && mount -t tmpfs none /var/lib && exec "$0" -felix`
	f.cmd = exec.Command("unshare", "--mount", "sh", "-c", private, filepath.Join(f.release, "bin/calico-node"))
	f.cmd.Env = slices.Concat(f.env, []string{
		"FELIX_USAGEREPORTINGENABLED=false", "FELIX_METADATAADDR=None", "FELIX_FELIXHOSTNAME=" + policies.Node, "FELIX_DATASTORETYPE=kubernetes",
		"FELIX_LOGFILEPATH=None", "FELIX_LOGSEVERITYSYS=None", "FELIX_LOGSEVERITYSCREEN=Warning",
		"FELIX_DebugSkipCTLBCleanup=true", "FELIX_XDPENABLED=false", // both need cgo
	})
	f.cmd.Stdout = f.log
	f.cmd.Stderr = f.log
	f.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	f.must(f.lab.Within(f.cmd.Start))
}

func (f *felix) stop() {
	if f.cmd != nil {
		f.must(f.cmd.Process.Kill())
		_ = f.cmd.Wait() // reports the signal
		f.cmd = nil
	}
}

// sync puts a new address into a network set, and waits until Felix has written it to the kernel. Felix writes sets
// before rules, so the rules of earlier objects are complete after the second call.
func (f *felix) sync() {
	f.marker = f.marker.Next()
	sets := schema.GroupVersionResource{Group: "crd.projectcalico.org", Version: "v1", Resource: "globalnetworksets"}
	patch := fmt.Appendf(nil, `{"spec": {"nets": ["%s/32"]}}`, f.marker)
	_, err := f.client.Resource(sets).Patch(f.t.Context(), "sync", types.MergePatchType, patch, metav1.PatchOptions{})
	f.must(err)
	if !(sandbox.Wait{Timeout: 2 * time.Minute, Interval: 30 * time.Millisecond}).Reached(f.hasMarker) {
		log, _ := os.ReadFile(f.log.Name())
		f.t.Fatalf("Felix does not program %s; its log ends with:\n%s", f.marker, log[max(0, len(log)-6000):])
	}
}

func (f *felix) hasMarker() bool {
	var members string
	_ = f.lab.Within(func() (err error) { // a listing that Felix interrupts is repeated
		members, err = sandbox.Output("ipset", "save")
		return err
	})
	return strings.Contains(members, " "+f.marker.String()+"\n")
}

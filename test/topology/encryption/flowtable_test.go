package encryption

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// flowOffload switches WireGuard on under TCP connections, which are offloaded if the kernel has a flowtable.
func flowOffload(t *testing.T, f *fabric) {
	const offload = "spec: {nftablesFlowTableOffload: All, nftablesFlowTableDataIfacePattern: ^eth, "
	f.manifests.Write(t, "felix.yaml", strings.Replace(disabled, "spec: {", offload, 1))
	serve(t, f.pod("n2"), 8081)
	var conns []net.Conn
	for _, v6 := range []bool{false, true} {
		to := netip.AddrPortFrom(f.pod("n2").Address(v6), 8081)
		must(t, f.pod("n1").Do(func() error {
			c, err := net.DialTimeout("tcp", to.String(), lab.Slow(time.Minute))
			conns = append(conns, c)
			return err
		}))
		defer conns[len(conns)-1].Close()
	}
	roundTrip := func() {
		for _, c := range conns {
			must(t, c.SetDeadline(time.Now().Add(lab.Slow(time.Minute))))
			_, err := c.Write([]byte{0})
			must(t, err)
			_, err = io.ReadFull(c, []byte{0})
			must(t, err)
		}
	}
	scenario.Eventually(t, time.Minute, "the connections are offloaded", func() error {
		roundTrip()
		switch o := operator.Status(t, f.Node("n1")).FlowOffload; {
		case o != nil && strings.Contains(o.Inactive, "the kernel has no flowtable"):
			sandbox.SkipFeature(t, "flowtable")
		case o == nil || o.Connections == nil || *o.Connections < len(conns):
			return fmt.Errorf("%+v", o)
		default:
			t.Log("the connections are offloaded")
		}
		return nil
	})
	f.manifests.Write(t, "felix.yaml", strings.Replace(enabled, "spec: {", offload, 1))
	awaitTunnels(t, 2, f.Agents()...)
	stop := f.capture(t)
	roundTrip()
	operator.Await(t, time.Minute, f.Node("n1"), "the flowtable has no uplink", func(st status.Status) error {
		if o := st.FlowOffload; !strings.Contains(o.Excluded["eth1"], "WireGuard") && !strings.Contains(o.Inactive, "the kernel has no flowtable") {
			return fmt.Errorf("%+v", o)
		}
		return nil
	})
	for range 10 {
		roundTrip()
	}
	must(t, stop().Err())
	f.manifests.Write(t, "felix.yaml", disabled)
	awaitRemoved(t, f)
	roundTrip()
}

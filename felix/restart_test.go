package felix

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestRestartAfterInterruptedAdd starts an agent whose journal has a pod with addresses, but without a link. The rules
// of the running pod must be written before the policies are read.
func TestRestartAfterInterruptedAdd(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	n := newSuiteNode(t)
	n.journal = append(n.journal, model.Endpoint{
		Key: model.AttachmentKey{ContainerID: "2", IfName: "eth0"}, Namespace: "default", Pod: "cali2", Addresses: []netip.Addr{addr("10.0.0.2")},
	})
	n.restart(false)
	in := newSuiteInput()
	in.snap.Felix.NFTables = false
	n.d.Set(&in.snap)
	sandbox.Wait{}.Succeeds(t, func() error {
		if rules := n.sh("iptables-save -t filter"); !strings.Contains(rules, "-A cali-wl-egress -i cali1 ") {
			return errors.New("no rule for the running pod:\n" + rules)
		}
		return nil
	})
}

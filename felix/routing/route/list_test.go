package route

import (
	"fmt"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestByGateway(t *testing.T) {
	t.Parallel()
	w := &world{t: t, ns: newNetNS(t)}
	w.links(2)
	w.ip("route add 10.7.0.0/24 via 10.0.0.2 proto static")
	w.ip("route add 10.8.0.0/24 via 10.0.0.3 proto 82 metric 1024") // left by a previous agent
	w.start()
	w.set(model.OwnerBGP, via("10.9.0.0/24", "10.0.0.2"), via("10.9.1.0/24", "10.0.0.2", "10.0.1.2"), via("10.9.2.0/24", "e1"), blackhole("10.9.3.0/24"))
	w.set(model.OwnerTunnel, via("10.9.4.0/24", "10.0.0.2"))
	w.settled("10.9.0.0/24", "10.9.1.0/24", "10.9.2.0/24", "10.9.3.0/24", "10.9.4.0/24")
	if got, want := fmt.Sprint(w.table.ByGateway(model.OwnerBGP)), "map[10.0.0.2:[10.9.0.0/24] 10.0.0.3:[10.8.0.0/24]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

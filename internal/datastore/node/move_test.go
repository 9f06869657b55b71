package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// refusingServer fails each patch, and notes whether one had the address 10.0.1.2. Other requests get no response.
type refusingServer struct{ moved atomic.Bool }

func (s *refusingServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodPatch {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	body, err := io.ReadAll(r.Body)
	if strings.Contains(string(body), "10.0.1.2/24") {
		s.moved.Store(true)
	}
	return nil, errors.Join(err, errors.New("refused"))
}

func TestMoveEndsTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &refusingServer{}
		clients, err := kubeapi.New(&rest.Config{Host: "http://127.0.0.1", Transport: server})
		if err != nil {
			t.Fatal(err)
		}
		r, err := New(Config{
			Clients: clients, Node: "n1", Log: slog.New(slog.DiscardHandler), Ready: func() error { return nil },
			Subnet: func(a netip.Addr) (netip.Prefix, error) { return netip.PrefixFrom(a, 24), nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		moveTo := func(address string) {
			n := &corev1.Node{}
			n.Name = "n1"
			n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}
			r.take(n)
		}
		moveTo("10.0.0.2")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = r.Run(ctx) }()
		time.Sleep(40 * time.Second) // the backoff now lasts until second 61
		moveTo("10.0.1.2")
		time.Sleep(2 * time.Second)
		if !server.moved.Load() {
			t.Error("the new address waits for the backoff")
		}
	})
}

package admission_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/datastore/node"
)

// TestReportedInterfaces checks that an agent may write its interfaces, and writes them only for templates.
func TestReportedInterfaces(t *testing.T) {
	c := setUp(t)
	nodes := c.admin.Core.CoreV1().Nodes()
	_, err := nodes.Patch(t.Context(), own, mergePatch, []byte(`{"status":{"addresses":[{"type":"InternalIP","address":"192.0.2.1"}]}}`), metav1.PatchOptions{}, "status")
	must(t, err)
	var templates atomic.Bool
	r, err := node.New(node.Config{
		Clients: c.agent, Node: own, Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Ready: func() error { return nil }, Every: 20 * time.Millisecond,
		Subnet:            func(a netip.Addr) (netip.Prefix, error) { return netip.PrefixFrom(a, 24), nil },
		AutoHostEndpoints: func() (bool, bool) { return true, templates.Load() },
	})
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- runReporter(ctx, c.agent, r) }()
	defer func() {
		cancel()
		must(t, <-ended)
		_, err := node.Clear(t.Context(), c.agent, own)
		must(t, err)
	}()
	reported := func() error {
		n, err := nodes.Get(t.Context(), own, metav1.GetOptions{})
		must(t, err)
		return json.Unmarshal([]byte(n.Annotations[autohep.InterfacesAnnotation]), new([]autohep.Interface))
	}
	poll.Consistently(t, 300*time.Millisecond, func() error {
		if reported() == nil {
			t.Fatal("the interfaces were reported without a template")
		}
		return nil
	})
	templates.Store(true)
	poll.Succeeds(t, reported)
}

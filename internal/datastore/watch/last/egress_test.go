package last

import (
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestEgressConfig restarts an agent after it enabled egress addresses, and before it saved that snapshot.
func TestEgressConfig(t *testing.T) {
	f := EgressConfig{Path: filepath.Join(t.TempDir(), "egress-config.json"), Log: slog.New(slog.DiscardHandler)}
	next := f
	want := model.EgressConfig{Support: model.EgressPerNamespace, Port: 7}
	f.Save(&model.Snapshot{Felix: model.Felix{Egress: want}})
	f.Save(&model.Snapshot{Saved: true})
	if loaded, completed := next.Load(), next.Complete(&model.Snapshot{Saved: true}).Felix.Egress; loaded != want || completed != want {
		t.Errorf("loaded %+v and completed %+v, want %+v", loaded, completed, want)
	}
	if got := next.Complete(&model.Snapshot{}).Felix.Egress; got.Enabled() {
		t.Errorf("a current snapshot got %+v", got)
	}
}

func TestEgressKeeper(t *testing.T) {
	type pods = map[model.PodName]*model.EgressPod
	type clients = map[netip.Prefix]*model.EgressClient
	path, via := filepath.Join(t.TempDir(), "egress-clients.json"), netip.MustParseAddr("192.0.2.1")
	var got *model.EgressUpdate
	restart := func(node string) *EgressKeeper {
		got = nil
		return NewEgressKeeper(path, node, slog.New(slog.DiscardHandler), func(u *model.EgressUpdate) { got = u })
	}
	saved := &model.Snapshot{Saved: true, Felix: model.Felix{Egress: model.EgressConfig{Support: model.EgressPerNamespace}}}
	client, plain, source := model.PodName{Namespace: "a", Name: "client"}, model.PodName{Namespace: "a", Name: "plain"}, netip.MustParsePrefix("10.0.0.1/32")
	want := &model.EgressUpdate{
		Pods:    pods{client: {UID: "1", StaticUID: "hash", Rules: []model.EgressRule{{To: netip.MustParsePrefix("0.0.0.0/0"), Via: via}}}, plain: {UID: "2"}},
		Clients: clients{source: {Node: "n2", Addresses: []netip.Addr{via}}},
	}
	k := restart("n1")
	k.Publish(&model.EgressUpdate{Pods: maps.Clone(want.Pods), Clients: maps.Clone(want.Clients), PodsKnown: true, ClientsKnown: true})
	for i := range 500 {
		name := model.PodName{Namespace: "a", Name: fmt.Sprint("job-", i)}
		k.Publish(&model.EgressUpdate{Pods: pods{name: {UID: "3"}}})
		k.Publish(&model.EgressUpdate{Pods: pods{name: nil}})
	}
	data, err := os.ReadFile(path)
	if err != nil || len(data) > 20000 {
		t.Fatalf("the file has %d bytes: %v", len(data), err)
	}
	if err := os.WriteFile(path, append(data, `{"form":1,"no`...), 0o600); err != nil { // a crash during a write
		t.Fatal(err)
	}
	if restart("n2").Snapshot(saved); got != nil {
		t.Errorf("another node got %+v", got)
	}
	k = restart("n1")
	if k.Snapshot(saved); !reflect.DeepEqual(got, want) {
		t.Fatalf("recalled %+v, want %+v", got, want)
	}
	// The recalled entries stay until the datastore was read completely.
	if k.Publish(&model.EgressUpdate{Pods: pods{plain: {UID: "2"}}}); len(got.Pods) != 1 || len(got.Clients) != 0 {
		t.Errorf("a partial update became %+v", got)
	}
	if k.Publish(&model.EgressUpdate{PodsKnown: true}); !reflect.DeepEqual(got.Pods, pods{client: nil}) || len(got.Clients) != 0 {
		t.Errorf("complete pods became %+v", got)
	}
	k = restart("n1")
	delete(want.Pods, client)
	if k.Snapshot(saved); !reflect.DeepEqual(got, want) {
		t.Errorf("recalled %+v, want %+v", got, want)
	}
	k.Snapshot(&model.Snapshot{})
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the file remains while egress addresses are disabled: %v", err)
	}
}

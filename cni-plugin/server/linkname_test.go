package server

import (
	"context"
	"sync"
	"testing"

	"github.com/containernetworking/cni/libcni"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// twins returns two pods of different namespaces whose links have the same usual name.
func twins(t *testing.T) (db, guest *libcni.RuntimeConf) {
	pod := func(container, namespace, name string) *libcni.RuntimeConf {
		rt := runtime(container, sandbox.Pod(t))
		rt.Args = [][2]string{{"K8S_POD_NAMESPACE", namespace}, {"K8S_POD_NAME", name}}
		return rt
	}
	if veth.PodHostName("shop", "db-4939005") != veth.PodHostName("guest", "p-1449090") {
		t.Fatal("the link names differ")
	}
	return pod("c1", "shop", "db-4939005"), pod("c2", "guest", "p-1449090")
}

func TestLinkNameOfAnotherPod(t *testing.T) {
	r := newRig(t)
	r.start()
	l := r.list("1.1.0", "")
	db, guest := twins(t)
	intact := func(when string, pods ...*libcni.RuntimeConf) {
		t.Helper()
		for _, rt := range pods {
			if err := r.check(l, rt); err != nil {
				t.Fatalf("%s %s: %v", rt.Args, when, err)
			}
		}
	}
	usual := r.add(l, db).Interfaces[0].Name
	spare := r.add(l, guest).Interfaces[0].Name
	intact("after both ADDs", db, guest)
	if usual != veth.PodHostName("shop", "db-4939005") || spare == usual {
		t.Fatalf("the links are %s and %s", usual, spare)
	}
	restored, _ := r.ipam.Endpoint(model.AttachmentKey{ContainerID: guest.ContainerID, IfName: guest.IfName})
	restored.Namespace, restored.Pod = "", ""
	if !veth.Unidentified(restored) {
		t.Error("without its record, the spare link would pass for a container outside Kubernetes")
	}

	r.del(l, db)
	if again := r.add(l, guest).Interfaces[0].Name; again != spare {
		t.Errorf("a repeated ADD renamed the link from %s to %s", spare, again)
	}
	r.add(l, db)
	sandbox.Run(t, "ip", "link", "set", usual, "alias", "") // as after a takeover
	r.del(l, guest)
	r.del(l, guest)
	sandbox.Run(t, "ip", "link", "show", usual)
	r.del(l, db)
	r.clean()
}

func TestLinkNameOfConcurrentPods(t *testing.T) {
	r := newRig(t)
	r.start()
	l := r.list("1.1.0", "")
	db, guest := twins(t)
	both := []*libcni.RuntimeConf{db, guest}
	for range 5 {
		var adds sync.WaitGroup
		for _, rt := range both {
			adds.Go(func() {
				if _, err := r.cni.AddNetworkList(context.Background(), l, rt); err != nil {
					t.Error(err)
				}
			})
		}
		adds.Wait()
		for _, rt := range both {
			if err := r.check(l, rt); err != nil {
				t.Errorf("%s: %v", rt.Args, err)
			}
			r.del(l, rt)
		}
		r.clean()
	}
}

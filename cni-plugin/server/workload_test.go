package server

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestWorkloadLookup checks that ADD applies the pod's metadata, and assigns no address without it.
func TestWorkloadLookup(t *testing.T) {
	r := newRig(t)
	var found atomic.Bool
	r.config.Workload = func(_ context.Context, namespace, pod, uid string) (Workload, error) {
		if !found.Load() || namespace != "default" || pod != "pod-c1" || uid != "uid-c1" {
			return Workload{}, errors.New("no such pod")
		}
		return Workload{UID: "uid-of-object", Annotations: map[string]string{annotationAddrs: `["10.9.0.77"]`}}, nil
	}
	r.start()
	l, rt := r.list("1.1.0", ""), runtime("c1", sandbox.Pod(t))
	if _, err := r.cni.AddNetworkList(t.Context(), l, rt); code(err) != wire.CodeTryAgain || slices.Contains(r.ipam.called(), "Assign") {
		t.Errorf("ADD of an unknown pod: error %v, calls %v", err, r.ipam.called())
	}
	found.Store(true)
	r.add(l, rt)
	if ep := r.ipam.Endpoints()[0]; ep.PodUID != "uid-of-object" || ep.Addresses[0].String() != "10.9.0.77" {
		t.Errorf("endpoint %+v", ep)
	}
	r.del(l, rt)
	r.clean()
}

// TestAddUnderAnotherPodName checks that a container keeps one link if its ADD is repeated with another pod name.
func TestAddUnderAnotherPodName(t *testing.T) {
	r := newRig(t)
	r.start()
	l, rt := r.list("1.1.0", ""), runtime("c1", sandbox.Pod(t))
	first := r.add(l, rt)
	rt.Args = runtime("renamed", "").Args
	if second := r.add(l, rt); second.Interfaces[0].Name == first.Interfaces[0].Name {
		t.Errorf("the link still has the name %s", first.Interfaces[0].Name)
	}
	r.del(l, rt)
	r.clean()
}

// TestGCWithIncompleteList checks that GC detaches no pod if an entry of its list is invalid.
func TestGCWithIncompleteList(t *testing.T) {
	r := newRig(t)
	r.start()
	l, rt := r.list("1.1.0", ""), runtime("c1", sandbox.Pod(t))
	r.add(l, rt)
	for _, entry := range []string{`{"containerID":"c1"}`, `{"ifname":"eth0"}`} {
		req := r.request("GC", "")
		req.Stdin = []byte(`{"cniVersion":"1.1.0","name":"net","cni.dev/valid-attachments":[` + entry + `]}`)
		if resp, err := r.raw(req, ""); err != nil || resp.Error == nil || resp.Error.Code != wire.CodeInvalidConfig {
			t.Errorf("%s: %v, %v", entry, err, resp.Error)
		}
	}
	if err := r.check(l, rt); err != nil {
		t.Error(err)
	}
	r.del(l, rt)
	r.clean()
}

// TestPing checks that the liveness probe fails only if a socket accepts the request and does not respond.
func TestPing(t *testing.T) {
	r := newRig(t)
	s := r.start()
	poll.Succeeds(t, s.Ping)
	r.stop()
	if err := s.Ping(); err != nil {
		t.Errorf("without a listener: %v", err)
	}
	s = &Server{Config: Config{Socket: r.socket + ".mute"}}
	mute, err := net.Listen("unix", s.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	go func() {
		if conn, err := mute.Accept(); err == nil {
			conn.Close()
		}
	}()
	if s.Ping() == nil {
		t.Error("no error without a response")
	}
}

package transfer

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestGenerations(t *testing.T) {
	object := func(kind, name string, second int64, spec map[string]any) Object {
		o := &unstructured.Unstructured{Object: map[string]any{"kind": kind, "spec": spec}}
		o.SetName(name)
		return Object{Unstructured: o, created: time.Unix(second, 0)}
	}
	pool := func(name string, second int64, cidr string) Object {
		return object("IPPool", name, second, map[string]any{"cidr": cidr})
	}
	peer := func(name string, second int64, node, addr string) Object {
		return object("BGPPeer", name, second, map[string]any{"node": node, "peerIP": addr})
	}
	for want, objects := range map[string][]Object{
		"[[b a]]":     {pool("a", 2, "10.0.0.0/16"), pool("b", 1, "10.1.0.0/16")},
		"[[b c] [a]]": {pool("a", 2, "10.0.0.0/16"), pool("b", 1, "10.0.1.0/24"), pool("c", 3, "fd00::/64")},
		"[[x y]]":     {peer("x", 1, "n1", "192.0.2.1"), peer("y", 2, "n2", "192.0.2.1")},
		"[[y z] [x]]": {peer("x", 2, "n1", "192.0.2.1"), peer("y", 1, "", "192.0.2.1"), peer("z", 3, "", "192.0.2.2")},
	} {
		var got [][]string
		for _, generation := range generations(objects) {
			var names []string
			for _, o := range generation {
				names = append(names, o.GetName())
			}
			got = append(got, names)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%v, want %s", got, want)
		}
	}
}

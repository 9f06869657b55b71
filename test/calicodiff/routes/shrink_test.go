package routes

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// shrink returns a smaller set that still fails. It removes parts of the set, large ones first, until none can go.
func shrink(s *set, fails func(*set) bool) *set {
	for before := ""; before != toJSON(s); {
		before = toJSON(s)
		tree := convert[object](s)
		shrinkTree(tree, func() bool { return fails(convert[*set](tree)) })
		s = convert[*set](tree)
	}
	return s
}

// required are the keys without which an object is invalid, or names other addresses.
var required = strings.Fields(`
	cidr blockSize addr name value values action matchOperator from prefix clusterIP externalIP loadBalancerIP`)

// shrinkTree changes an object in place. It undoes each removal after which fails returns false.
func shrinkTree(tree object, fails func() bool) {
	for _, key := range slices.Sorted(maps.Keys(tree)) {
		value := tree[key]
		if slices.Contains(required, key) {
			continue
		}
		delete(tree, key)
		if fails() {
			continue
		}
		tree[key] = value
		switch value := value.(type) {
		case object:
			shrinkTree(value, fails)
		case []any:
			shrinkList(tree, key, fails)
		}
	}
}

func shrinkList(tree object, key string, fails func() bool) {
	list := tree[key].([]any)
	for size := len(list) / 2; size > 0; size /= 2 {
		for i := 0; i+size <= len(list) && size < len(list); {
			shorter := slices.Concat(list[:i], list[i+size:])
			tree[key] = shorter
			if fails() {
				list = shorter
			} else {
				i += size
			}
		}
	}
	tree[key] = list
	for _, item := range list {
		if item, ok := item.(object); ok {
			shrinkTree(item, fails)
		}
	}
}

func TestShrink(t *testing.T) {
	s := generate(1)
	culprit := s.Routes[len(s.Routes)/2].Prefix
	small := shrink(s, func(s *set) bool {
		return len(s.Pools) > 0 && slices.ContainsFunc(s.Routes, func(r route) bool { return r.Prefix == culprit })
	})
	if len(small.Routes) != 1 || len(small.Pools) != 1 || len(toJSON(small)) > 150 {
		t.Errorf("%s shrinks to %s", toJSON(s), toJSON(small))
	}
}

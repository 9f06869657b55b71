package wireguard

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/numbers"
)

const (
	metricNormal   = 1024
	metricFallback = 2048
)

type routeKey struct {
	prefix netip.Prefix
	metric int
}

type routeType uint8

const (
	toDevice    routeType = iota + 1
	throw                 // continue with the next rule, and so with the main table
	unreachable           // drop the packet
	damaged               // a route of ours that leads elsewhere
)

func scope(family int) rtnl.Scope {
	return rtnl.Scope{IPv6: family == 1, FirstTable: numbers.WireGuardTable, LastTable: numbers.WireGuardTable, MainMark: relayMark}
}

// route returns the route of a type.
func (t *tunnel) route(key routeKey, kind routeType) rtnl.Route {
	r := rtnl.Route{Table: numbers.WireGuardTable, To: key.prefix, Metric: key.metric}
	switch kind {
	case throw:
		r.Type = rtnl.Throw
	case unreachable:
		r.Type = rtnl.Unreachable
	default:
		r.Type = rtnl.Unicast
		r.Link = t.config.Name
	}
	return r
}

// routing returns the connection of both families, with this family's device as its link.
func (t *tunnel) routing() (*rtnl.Conn, error) {
	conn := t.watcher.routing
	if conn == nil {
		return nil, errors.New("there is no netlink socket for the routes")
	}
	conn.Links = nil
	if t.device != nil {
		conn.Links = map[string]int{t.config.Name: t.device.index}
	}
	return conn, nil
}

// listRoutes reads the routes. Without a device, each route to a link counts as one to the device.
func (t *tunnel) listRoutes() (map[routeKey]routeType, error) {
	conn, err := t.routing()
	if err != nil {
		return nil, err
	}
	routes, err := conn.Routes(scope(t.family))
	if err != nil {
		return nil, err
	}
	out := make(map[routeKey]routeType, len(routes))
	for _, o := range routes {
		r, kind := o.(rtnl.Route), damaged
		switch {
		case r.Type == rtnl.Throw:
			kind = throw
		case r.Type == rtnl.Unreachable:
			kind = unreachable
		case r.Type == rtnl.Unicast && !r.Gateway.IsValid() && (t.device == nil || r.Link == t.config.Name):
			kind = toDevice
		}
		out[routeKey{r.To, r.Metric}] = kind
	}
	return out, nil
}

func (t *tunnel) readRoutes() (err error) {
	if t.routes == nil {
		t.routes, err = t.listRoutes()
	}
	return err
}

// writeRoutes adds routes and then removes routes, in an order that never sends a local pod's packets to the device.
// Without a device it leaves the routes to the device as they are. It removes routes only if want is complete.
func (t *tunnel) writeRoutes(want map[routeKey]routeType, complete bool) error {
	conn, err := t.routing()
	if err != nil {
		return err
	}
	var add, del []routeKey
	for key, kind := range want {
		if t.routes[key] != kind && (kind != toDevice || t.device != nil) {
			add = append(add, key)
		}
	}
	if complete {
		for key := range t.routes {
			if want[key] == 0 {
				del = append(del, key)
			}
		}
	}
	slices.SortFunc(add, func(a, b routeKey) int { return cmp.Or(b.prefix.Bits()-a.prefix.Bits(), a.metric-b.metric) })
	slices.SortFunc(del, func(a, b routeKey) int { return cmp.Or(a.prefix.Bits()-b.prefix.Bits(), b.metric-a.metric) })
	keys := slices.Concat(add, del)
	changes := make([]rtnl.Change, len(keys))
	for i, key := range keys {
		if i < len(add) {
			changes[i].New = t.route(key, want[key])
		} else {
			changes[i].Old = t.route(key, t.routes[key])
		}
	}
	return conn.Write(changes, func(i int) {
		if i < len(add) {
			t.routes[keys[i]] = want[keys[i]]
		} else {
			delete(t.routes, keys[i])
		}
	})
}

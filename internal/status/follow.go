package status

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
)

const (
	// pollInterval is how often Follow queries the agent.
	pollInterval = time.Second
	// KeepaliveInterval is the longest interval between two lines from Follow.
	KeepaliveInterval = 10 * time.Second
)

// Follow writes the Outline of the agent at socket as one line of JSON, then one line for each change until ctx is
// cancelled. Each line is a merge patch (RFC 7386) of the previous state. If nothing changes for KeepaliveInterval, Follow writes
// {} as a keepalive.
func Follow(ctx context.Context, socket string, to io.Writer) error {
	last, lastWrite := []byte("{}"), time.Time{}
	var links linkThrottle
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		now, err := outlineLine(ctx, socket, last, &links)
		if err != nil {
			return err
		}
		patch, err := jsonpatch.CreateMergePatch(last, now)
		if err != nil {
			return err
		}
		if ctx.Err() == nil && (!bytes.Equal(patch, []byte("{}")) || time.Since(lastWrite) >= KeepaliveInterval) {
			if _, err := to.Write(append(patch, '\n')); err != nil {
				return err
			}
			last, lastWrite = now, time.Now()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// outlineLine returns the current outline as JSON. If the agent does not respond, it returns the last outline with
// Silent set to the error.
func outlineLine(ctx context.Context, socket string, last []byte, links *linkThrottle) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, KeepaliveInterval)
	defer cancel()
	o, err := FetchOutline(ctx, socket)
	if err != nil {
		o = Outline{}
		if err := json.Unmarshal(last, &o); err != nil {
			return nil, err
		}
		o.Unreachable = err.Error()
	}
	o.Links = links.apply(o.Links, time.Now())
	return json.Marshal(o)
}

// DescribeChanges returns one message for each difference between two outlines of a node. It ignores added and removed pods.
func DescribeChanges(before, after *Outline) (out []string) {
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	switch {
	case before.Unreachable == "" && after.Unreachable != "":
		add("%s", after.Unreachable)
		return out
	case before.Unreachable != "" && after.Unreachable == "":
		add("the agent is reachable again")
	}
	up := func(o *Outline, a netip.Addr) bool { // an outline omits mesh sessions that are up
		p, ok := o.Peers[a]
		return !ok || p.State == "Established"
	}
	both := map[netip.Addr]Neighbor{}
	maps.Copy(both, before.Peers)
	maps.Copy(both, after.Peers)
	for _, a := range slices.SortedFunc(maps.Keys(both), netip.Addr.Compare) {
		switch {
		case up(before, a) && !up(after, a):
			add("BGP session with %s is down: %s", a, cmp.Or(after.Peers[a].Note, after.Peers[a].State))
		case !up(before, a) && up(after, a):
			if _, ok := after.Peers[a]; ok {
				add("BGP session with %s is up", a)
			} else {
				add("BGP session with %s is up or no longer configured", a)
			}
		}
	}
	switch {
	case before.Drain == nil && after.Drain != nil:
		add("drained: %s", strings.Join(after.Drain.By, ", "))
	case before.Drain != nil && after.Drain == nil:
		add("no longer drained")
	}
	for _, t := range after.Troubles {
		if !slices.Contains(before.Troubles, t) {
			add("%s", t.Text)
		}
	}
	for _, t := range before.Troubles {
		if !slices.Contains(after.Troubles, t) {
			add("resolved: %s", t.Text)
		}
	}
	return out
}

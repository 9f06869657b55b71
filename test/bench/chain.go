package main

import (
	"encoding/json"
	"fmt"

	"github.com/causeway-net/causeway/cni-plugin/install"
	cniwire "github.com/causeway-net/causeway/cni-plugin/wire"
)

// chainLatency times ADD and DEL of the list that the agent installs. The other sides are the list with three entries,
// which older releases and nodes with a mesh have, and ptp followed by the same two standard plugins.
func (b *bench) chainLatency(ours, base *worker) error {
	const threeEntries, ptpChain = "causeway-cni, portmap, bandwidth", "ptp + host-local, portmap, bandwidth"
	ptp, err := withStandardPlugins(ptpNetwork(false))
	if err != nil {
		return err
	}
	expanded := install.Content("")
	for _, c := range []struct {
		name, versus string
		worker       *worker
		other        round
	}{
		{"installed chain", threeEntries, ours, round{Network: expanded, Pods: b.size.pods}},
		{"installed chain", ptpChain, base, round{Network: ptp, Pods: b.size.pods}},
		{"installed chain, with a host port", threeEntries, ours, round{Network: expanded, Pods: b.size.pods / 5, HostPorts: true}},
	} {
		add := &Comparison{Name: "CNI ADD, IPv4, " + c.name + ", median", Versus: c.versus, Unit: "ms"}
		del := &Comparison{Name: "CNI DEL, IPv4, " + c.name + ", median", Versus: c.versus, Unit: "ms"}
		workers, lists := [2]*worker{ours, c.worker}, [2]round{c.other, c.other}
		lists[0].Network = install.Collapse(expanded)
		for i := range b.size.pairs {
			var got [2]answer
			err := inTurns(i, func(side int) (err error) {
				got[side], err = workers[side].do(task{Round: &lists[side]})
				return err
			})
			if err != nil {
				return fmt.Errorf("%s against %s: %w", c.name, c.versus, err)
			}
			add.add(median(addTimes(got[0].Pods)), median(addTimes(got[1].Pods)))
			del.add(median(delTimes(got[0].Pods)), median(delTimes(got[1].Pods)))
		}
		b.compare(add, del)
		b.say("%s: %.1f ms against %.1f ms of %s", add.Name, add.MedianCauseway, add.MedianPeer, c.versus)
	}
	return nil
}

// withStandardPlugins appends portmap and bandwidth to a list.
func withStandardPlugins(network json.RawMessage) (json.RawMessage, error) {
	var list struct {
		CNIVersion string           `json:"cniVersion"`
		Name       string           `json:"name"`
		Plugins    []map[string]any `json:"plugins"`
	}
	if err := json.Unmarshal(network, &list); err != nil {
		return nil, err
	}
	for _, p := range cniwire.Chained {
		list.Plugins = append(list.Plugins, p.Entry())
	}
	return json.Marshal(list)
}

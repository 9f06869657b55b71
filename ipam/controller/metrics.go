package controller

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/causeway-net/causeway/internal/controller"
)

// counters accumulate over all leadership terms of this process.
type counters struct {
	addressesFreed, blocksDeleted   prometheus.Counter
	persistentFreed, holdersCleared prometheus.Counter
}

func newCounters() *counters {
	return &counters{
		addressesFreed:  prometheus.NewCounter(prometheus.CounterOpts{Name: "causeway_controller_addresses_freed_total", Help: "Addresses of deleted nodes that were released."}),
		blocksDeleted:   prometheus.NewCounter(prometheus.CounterOpts{Name: "causeway_controller_blocks_deleted_total", Help: "Empty blocks without an owner that were deleted."}),
		persistentFreed: prometheus.NewCounter(prometheus.CounterOpts{Name: "causeway_controller_persistent_addresses_freed_total", Help: "Persistent addresses that were released."}),
		holdersCleared:  prometheus.NewCounter(prometheus.CounterOpts{Name: "causeway_controller_address_holders_removed_total", Help: "Holders of persistent addresses that were removed from deleted or out-of-service nodes."}),
	}
}

// Describe implements prometheus.Collector.
func (l *Loop) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(l, ch) }

// Collect implements prometheus.Collector. It sends the counters, which standby replicas report too.
func (l *Loop) Collect(ch chan<- prometheus.Metric) {
	l.counts.addressesFreed.Collect(ch)
	l.counts.blocksDeleted.Collect(ch)
	l.counts.persistentFreed.Collect(ch)
	l.counts.holdersCleared.Collect(ch)
}

var (
	descAddresses  = controller.NewDesc("pool_addresses", "Addresses in the claimed blocks of a pool, by state: in_use, stash (reserved by a node), free or resting (cooldown).", "pool", "state")
	descCapacity   = controller.NewDesc("pool_capacity_addresses", "Total number of addresses in a pool.", "pool")
	descBlocks     = controller.NewDesc("pool_blocks", "Claimed blocks of a pool.", "pool")
	descExhausted  = controller.NewDesc("pool_exhausted", "1 when a pool has no free block and no free address.", "pool")
	descNodeBlocks = controller.NewDesc("node_blocks", "Blocks that a node owns.", "node")
	descPending    = controller.NewDesc("loadbalancer_services_lacking", "Services of type LoadBalancer that are missing an address.")
	descVacant     = controller.NewDesc("controller_vacant_addresses", "Persistent addresses that no pod holds, by state: kept, expiring, or unknown if the owner cannot be checked.", "state")
	descDeparted   = controller.NewDesc("controller_departed_nodes", "Deleted nodes that still have blocks or addresses.")
)

// collect sends the gauges, which only the leader reports.
func (t *term) collect(ch chan<- prometheus.Metric) {
	for name, u := range t.reporter.all() {
		ch <- controller.Gauge(descAddresses, float64(u.inUse), name, "in_use")
		ch <- controller.Gauge(descAddresses, float64(u.stash), name, "stash")
		ch <- controller.Gauge(descAddresses, float64(u.free), name, "free")
		ch <- controller.Gauge(descAddresses, float64(u.coolingDown), name, "resting")
		ch <- controller.Gauge(descCapacity, u.capacity(), name)
		ch <- controller.Gauge(descBlocks, float64(u.blocks), name)
		ch <- controller.BoolGauge(descExhausted, u.exhausted(), name)
	}
	owned := map[string]int{}
	for _, e := range t.blockCache.all() {
		if e.block != nil && e.block.Node() != "" {
			owned[e.block.Node()]++
		}
	}
	for node, n := range owned {
		ch <- controller.Gauge(descNodeBlocks, float64(n), node)
	}
	for state, n := range t.collector.count() {
		ch <- controller.Gauge(descVacant, float64(n), state)
	}
	ch <- controller.Gauge(descPending, float64(t.assigner.pendingCount()))
	ch <- controller.Gauge(descDeparted, float64(t.sweeper.departed()))
}

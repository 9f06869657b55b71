package controller

import (
	"github.com/prometheus/client_golang/prometheus"
)

// NewDesc returns the descriptor of the metric "causeway_" + name.
func NewDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("causeway_"+name, help, labels, nil)
}

// Gauge returns one sample of a gauge.
func Gauge(d *prometheus.Desc, value float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

// BoolGauge returns one sample of a gauge that is 1 for true and 0 for false.
func BoolGauge(d *prometheus.Desc, value bool, labels ...string) prometheus.Metric {
	if value {
		return Gauge(d, 1, labels...)
	}
	return Gauge(d, 0, labels...)
}

var (
	descLeader = NewDesc("controller_leader", "1 while this replica is the leader.")
	descReady  = NewDesc("controller_ready", "1 when this replica is ready, as leader or on standby.")
)

// Collector returns the metrics of the replica and its loops. Only the leader has those from [Term.AddMetrics].
func (c *Controller) Collector() prometheus.Collector { return collector{c} }

type collector struct{ c *Controller }

// Describe sends nothing, which makes this an unchecked collector: loops add their metrics when a term starts.
func (collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(ch chan<- prometheus.Metric) {
	t := c.c.current()
	ch <- BoolGauge(descLeader, t != nil)
	ch <- BoolGauge(descReady, c.c.Ready() == nil)
	for _, l := range c.c.cfg.Loops {
		if l, ok := l.(prometheus.Collector); ok {
			l.Collect(ch)
		}
	}
	for _, s := range c.c.cfg.Services {
		s.Collect(ch)
	}
	if t == nil {
		return
	}
	for _, collect := range t.collectors {
		collect(ch)
	}
}

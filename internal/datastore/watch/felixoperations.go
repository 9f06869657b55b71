package watch

import (
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// The parsers in this file report an invalid value without rejecting its object. Earlier releases ignored these fields,
// and an upgrade must not disable the object's other fields.

var (
	parseInsertMode  = wordParser(map[string]bool{"Insert": false, "Append": true})
	parseServiceLoop = wordParser(map[string]model.ServiceLoopAction{
		"Drop": model.ServiceLoopDrop, "Reject": model.ServiceLoopReject, "Disabled": model.ServiceLoopDisabled,
	})
	parseLogSeverity = wordParser(map[string]slog.Level{
		"Trace": slog.LevelDebug, "Debug": slog.LevelDebug, "Info": slog.LevelInfo,
		"Warning": slog.LevelWarn, "Error": slog.LevelError, "Fatal": slog.LevelError,
	})
)

// wordParser returns a parser of the given words, in any case.
func wordParser[T any](words map[string]T) func(*checker, string, string) (T, bool) {
	return func(c *checker, path, text string) (none T, ok bool) {
		for word, value := range words {
			if strings.EqualFold(word, text) {
				return value, true
			}
		}
		c.ignored(path, "is %q; must be one of %s; it is ignored", text, strings.Join(slices.Sorted(maps.Keys(words)), ", "))
		return none, false
	}
}

const defaultMetricsPort = numbers.MetricsPort

// metricsListener holds the fields that determine model.Metrics.Address.
type metricsListener struct {
	enabled, tls bool
	host         string
	port         int // 0 if it is invalid
}

// address returns "" if the listener needs TLS, because plain HTTP would expose the metrics to more clients (I7).
func (m metricsListener) address() string {
	if !m.enabled || m.tls || m.port == 0 {
		return ""
	}
	return net.JoinHostPort(m.host, strconv.Itoa(m.port))
}

// parseMetricsHost accepts any text. Each node reports a host on which it cannot listen.
func parseMetricsHost(_ *checker, _, text string) (string, bool) {
	return strings.Trim(text, "[]"), true
}

func parseMetricsPort(c *checker, path string, port *int) (int, bool) {
	if *port < 1 || *port > 65535 {
		c.ignored(path, "is %d; must be 1 to 65535; prometheusMetricsEnabled opens no listener", *port)
		return 0, true
	}
	return *port, true
}

func parseMetricsTLS(c *checker, path, _ string) (bool, bool) {
	c.ignored(path, notYet+", so prometheusMetricsEnabled opens no listener; remove it to serve metrics without TLS")
	return true, true
}

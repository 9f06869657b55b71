package frame

import "github.com/causeway-net/causeway/internal/numbers"

// NFLOG parameters for reporting denied packets to felix/diagnostics/denied. NFLOG costs nothing without a listener. Both
// backends apply the rate limits. The total limit bounds the agent's load, and the per-source limit keeps one source
// from using all of it.
const (
	NFLOGGroup         = numbers.DeniedGroup // nfnetlink_log group
	NFLOGRatePerSource = 10                  // packets per second from one source
	NFLOGRateTotal     = 100                 // packets per second in total; staged policies have a separate limit of the same size
	// NFLOG prefixes of denied packets, and of packets that a staged policy may deny.
	DeniedPrefix = "denied"
	StagedPrefix = "staged"
)

package packetfilter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/process/rundir"
)

// StateFile is the file in the state directory that keeps the choice of nftablesMode Auto stable.
const StateFile = "packetfilter.json"

// proxyMode identifies the packet filter that holds kube-proxy's rules.
type proxyMode uint8

const (
	proxyUnknown  proxyMode = iota // kube-proxy has not started yet, or does not run on this node
	proxyIPTables                  // also in IPVS mode
	proxyNFTables
)

// host reports the facts that the automatic choice depends on.
type host interface {
	proxyMode(context.Context) proxyMode
	hasIPTablesPolicy(context.Context) bool
	// checkIPTables returns an error if iptables or ipsets cannot enforce policy.
	checkIPTables(context.Context) error
	supportsNFTables() bool
}

// autoState is the content of StateFile.
type autoState struct {
	// ProxyNFTables is set if kube-proxy was in nftables mode when it last had rules.
	ProxyNFTables bool `json:"kubeProxyNFTables"`
	// KeepIPTables is set from an upgrade until the node reboots. Earlier releases always chose iptables, and drop new
	// connections while they take over from nftables. Keeping iptables therefore allows a downgrade without loss.
	KeepIPTables bool `json:"keepIPTables,omitempty"`
}

// auto resolves nftablesMode Auto. It follows kube-proxy, as Calico does, and remembers kube-proxy's mode for boots at
// which kube-proxy starts after the agent.
type auto struct {
	log  *slog.Logger
	host host
	path string // path of StateFile; empty disables saving

	mu      sync.Mutex
	state   autoState
	saved   *autoState // the content of the file; nil if unknown
	failing bool       // the last save failed
}

// choose reports whether to use nftables, and the reason. It must be called once at each start, with enabled false if
// nftablesMode is not Auto.
func (a *auto) choose(ctx context.Context, enabled bool) (nftables bool, reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer a.save()
	first := a.load()
	mode := a.observe(ctx)
	keep := a.state.KeepIPTables || first && mode == proxyNFTables
	a.state.KeepIPTables = enabled && keep && a.host.hasIPTablesPolicy(ctx)
	switch {
	case !enabled:
		return false, ""
	case !a.host.supportsNFTables():
		return false, "the kernel has no nf_tables"
	case a.state.KeepIPTables:
		reason = "an earlier release chose iptables; nftables follows at the next boot"
	case mode == proxyNFTables:
		return true, "kube-proxy uses nftables"
	case a.state.ProxyNFTables:
		return true, "kube-proxy used nftables when it last ran"
	default:
		reason = "kube-proxy does not use nftables"
	}
	if err := a.host.checkIPTables(ctx); err != nil {
		return true, fmt.Sprintf("iptables is not usable: %v", err)
	}
	return false, reason
}

// observe updates the state with kube-proxy's mode, if it has rules.
func (a *auto) observe(ctx context.Context) proxyMode {
	mode := a.host.proxyMode(ctx)
	if mode != proxyUnknown {
		a.state.ProxyNFTables = mode == proxyNFTables
	}
	return mode
}

// refresh records kube-proxy's mode for the next start.
func (a *auto) refresh(ctx context.Context) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.observe(ctx)
	a.save()
}

// refreshInterval is how often kube-proxy's mode is recorded.
const refreshInterval = 30 * time.Second

func (a *auto) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(refreshInterval):
			a.refresh(ctx)
		}
	}
}

// load reads the state, and reports whether there is no file yet. A damaged file is replaced by the next save.
func (a *auto) load() (missing bool) {
	text, err := os.ReadFile(a.path)
	var state autoState
	if err == nil && json.Unmarshal(text, &state) == nil {
		a.state, a.saved = state, &state
	}
	return errors.Is(err, fs.ErrNotExist)
}

// save writes the state if it changed.
func (a *auto) save() {
	state := a.state
	if a.path == "" || a.saved != nil && *a.saved == state {
		return
	}
	text, err := json.Marshal(state)
	if err == nil {
		err = rundir.Save(a.path, text)
	}
	if err == nil {
		a.saved = &state
	} else if !a.failing {
		a.log.Warn("cannot save kube-proxy's mode; nftablesMode Auto may choose another backend at the next boot", "error", err)
	}
	a.failing = err != nil
}

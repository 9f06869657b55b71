// Package offload forwards the pods' established connections past netfilter. It selects one of two paths: package
// flowtable or package fastpath. Package members has the exclusions that they share.
package offload

import (
	"errors"
	"strconv"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload/fastpath"
	"github.com/causeway-net/causeway/felix/features/offload/flowtable"
	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/numbers"
)

// Mode is the agent's setting. It implements pflag.Value.
type Mode uint8

// The modes. Both paths replace each other if the kernel lacks one.
const (
	Off Mode = iota // only the FelixConfiguration enables the flowtable
	PreferFlowtable
	PreferEBPF
)

var modeNames = [...]string{"false", "true", "ebpf"}

func (m *Mode) String() string { return modeNames[*m] }

// Type returns the name of the value in a program's help.
func (*Mode) Type() string { return "mode" }

// Set accepts "ebpf" and each spelling of a boolean flag.
func (m *Mode) Set(text string) error {
	switch on, err := strconv.ParseBool(text); {
	case text == modeNames[PreferEBPF]:
		*m = PreferEBPF
	case err != nil:
		return errors.New("must be true, false or ebpf")
	case on:
		*m = PreferFlowtable
	default:
		*m = Off
	}
	return nil
}

// Path is the feature.
type Path interface {
	features.Feature
	// Flush returns all connections to the normal path. It must be called after connections were marked as forbidden (I2).
	Flush()
}

// Config holds the dependencies of both paths. All fields are required.
type Config struct {
	features.Env
	Mode   Mode
	Policy members.Policy
	// Forbidden is the conntrack mark of connections that policy forbids.
	Forbidden uint32
	// Multipath returns the links among which routes balance, sorted.
	Multipath func() []string
	// Bypassed receives the packets that conntrack has not counted.
	Bypassed func(conntrack.Bypass)
}

// New returns the path for the mode and the kernel. If the kernel has neither, the flowtable reports that.
func New(cfg Config) Path {
	var withoutEBPF error
	if cfg.Mode == PreferEBPF || cfg.Mode == PreferFlowtable && !flowtable.Supported() {
		withoutEBPF = fastpath.Check()
		if withoutEBPF == nil {
			return fastpath.New(fastpath.Config{Env: cfg.Env, Policy: cfg.Policy, Bypassed: cfg.Bypassed})
		}
		cfg.Log.Info("flow offload cannot use eBPF, and tries the flowtable", "error", withoutEBPF)
	}
	return flowtable.New(flowtable.Config{
		Env: cfg.Env, Policy: cfg.Policy, Forbidden: cfg.Forbidden, Steered: numbers.EgressMarks, Multipath: cfg.Multipath,
		Always: cfg.Mode != Off, WithoutEBPF: withoutEBPF,
	})
}

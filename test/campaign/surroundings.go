package campaign

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// surrounding is an ordinary circumstance of a cluster that lasts for the whole run. By itself it excuses no packet.
type surrounding struct {
	name              string
	wireGuard, egress bool     // it needs that feature
	omits             []string // kinds of fault that the documentation rules out with it
	// install is called when the agents and the probes' pods run, and probes before the probes start. Both are optional.
	install func(context.Context, *testbed) error
	probes  func(context.Context, *testbed, *probes) error
}

// The surroundings that other parts of the lab depend on.
const optionalEncryption, secondAddress, unusualRoutes, strictRPFilter = "optional-encryption", "second-address", "unusual-routes", "strict-rp-filter"

// allSurroundings are installed in this order. A new one goes to the end, so that a seed keeps its choice of the others.
var allSurroundings = []surrounding{
	{name: optionalEncryption, wireGuard: true}, // see startEncryption
	{name: "node-pool", install: addNodePool, probes: probeNeighbour},
	{name: "server-pool", egress: true, install: addServerPool},
	{name: "foreign-rules", install: addForeignRules},
	{name: "services", install: addServices, probes: probeServices},
	{name: secondAddress, install: addSecondAddresses, probes: probeSecondAddresses},
	{name: "stale-node", install: addStaleNode},
	{name: "firewall", install: addFirewall},
	// docs/reference/hosts.md, "Strict rp_filter": encapsulation needs the loose mode.
	{name: strictRPFilter, omits: []string{poolMode}, install: onAllNodes("sysctl -w net.ipv4.conf.all.rp_filter=1")},
	{name: unusualRoutes}, // see fabric/tor2.conf and checkUnusualRoutes
}

// Surroundings returns the names of all surroundings.
func Surroundings() (names []string) {
	for _, s := range allSurroundings {
		names = append(names, s.name)
	}
	return names
}

// ChooseSurroundings returns the surroundings for "none", "all", "random" or a list of names with commas. "random" takes
// each with the probability 1/2, from the seed and the stream.
func ChooseSurroundings(choice string, cfg Config) (names []string, err error) {
	listed := strings.Split(choice, ",")
	if slices.Contains([]string{"none", "all", "random"}, choice) {
		listed = nil
	}
	random := rand.New(rand.NewPCG(cfg.Seed, ^cfg.Stream))
	for _, s := range allSurroundings {
		drawn, possible := random.IntN(2) == 0, (cfg.WireGuard || !s.wireGuard) && (cfg.Egress || !s.egress)
		if s.name == optionalEncryption && cfg.Persistent {
			drawn = false // only required mode covers a node that has not read the move of an address
		}
		if slices.Contains(listed, s.name) && !possible {
			return nil, fmt.Errorf("surrounding %s: add the flag %s", s.name, choose(s.wireGuard, "wireguard", "egress"))
		}
		if possible && (choice == "all" || choice == "random" && drawn || slices.Contains(listed, s.name)) {
			names = append(names, s.name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("surrounding %q: write random, all, none, or choose from %q", name, Surroundings())
		}
	}
	return names, nil
}

func (s Setup) has(surrounding string) bool { return slices.Contains(s.Surroundings, surrounding) }

func (s Setup) surroundings() []surrounding {
	return slices.DeleteFunc(slices.Clone(allSurroundings), func(x surrounding) bool { return !s.has(x.name) })
}

// installSurroundings returns when the agents have had the time to act on them.
func (b *testbed) installSurroundings(ctx context.Context) error {
	if len(b.Surroundings) == 0 {
		return nil
	}
	if err := b.awaitConverged(ctx, 0); err != nil {
		return err
	}
	for _, s := range b.surroundings() {
		if s.install == nil {
			continue
		}
		if err := s.install(ctx, b); err != nil {
			return fmt.Errorf("install %s: %w", s.name, err)
		}
	}
	return b.awaitConverged(ctx, repairTime)
}

func onAllNodes(script string) func(context.Context, *testbed) error {
	return func(ctx context.Context, b *testbed) error {
		for _, h := range b.hosts {
			if _, err := h.node.Exec(ctx, "sh", "-ec", script); err != nil {
				return err
			}
		}
		return nil
	}
}

package policies

import "math/rand/v2"

// random is a stream of choices. A seed has one stream for each part of a set.
type random struct{ *rand.Rand }

const (
	streamSettings = iota
	streamLabels
	streamPolicies
	streamProbes
	streamPools
)

func newRandom(seed, stream uint64) random { return random{rand.New(rand.NewPCG(seed, stream))} }

func (g random) percent(n int) bool { return g.IntN(100) < n }

func pick[T any](g random, of ...T) T { return of[g.IntN(len(of))] }

// list returns from least to most values.
func list[T any](g random, least, most int, value func() T) []T {
	var out []T
	for range least + g.IntN(most-least+1) {
		out = append(out, value())
	}
	return out
}

// distinct returns from one to most different strings.
func distinct(g random, most int, value func() string) []string {
	var out []string
	seen := map[string]bool{}
	for _, s := range list(g, 1, most, value) {
		if !seen[s] {
			out = append(out, s)
		}
		seen[s] = true
	}
	return out
}

// maybe sets a field in a percentage of cases.
func (g random) maybe(percent int, to fields, key string, value any) {
	if g.percent(percent) {
		to[key] = value
	}
}

package balancer

import "fmt"

// share is a node or an endpoint that receives a part of the new connections.
type share struct {
	name   string
	weight uint32
	action string // statements that end the chain
}

// A chain has at most maxShares rules. More shares are divided into groups by groupBits of their seeds.
const (
	maxShares = 16
	groupBits = 3
	maxLevels = 4
)

// shareChains returns the chains that divide packets by weight, with the hash of key. The first has the given name.
//
// Each rule has its own hash, and takes its share of the packets that the rules before it have left. A new share
// therefore moves few packets between the other shares. This is the list bucket of CRUSH (Weil et al., 2006).
func shareChains(name, key string, shares []share, level int) []chain {
	var below []chain
	if len(shares) > maxShares && level < maxLevels {
		shares, below = groupShares(name, key, shares, level)
	}
	own := chain{name: name}
	left := totalWeight(shares)
	for _, s := range shares {
		hash := when(s.weight < left, "jhash %s mod %d seed %#x < %d ", key, left, seedOf(s.name), s.weight)
		own.rules = append(own.rules, hash+s.action)
		left -= s.weight
	}
	return append([]chain{own}, below...)
}

// groupShares returns one share for each group, and the chains of the groups.
func groupShares(name, key string, shares []share, level int) (groups []share, chains []chain) {
	var members [1 << groupBits][]share
	for _, s := range shares {
		i := seedOf(s.name) >> (groupBits * level) % uint32(len(members))
		members[i] = append(members[i], s)
	}
	for i, group := range members {
		if len(group) == 0 {
			continue
		}
		target := fmt.Sprintf("%s-%d", name, i)
		groups = append(groups, share{fmt.Sprintf("group %d %d", level, i), totalWeight(group), "goto " + target})
		chains = append(chains, shareChains(target, key, group, level+1)...)
	}
	return groups, chains
}

func totalWeight(shares []share) (sum uint32) {
	for _, s := range shares {
		sum += s.weight
	}
	return sum
}

package finish_test

import (
	v3 "github.com/causeway-net/causeway/api/v3"
)

// checkPools changes the immutable fields of originals. It stops the copier, which then misses a deletion.
func (c *cluster) checkPools(stopCopier func()) (stop func()) {
	t, pools := c.t, "ippools"
	pool := func(name, spec string) { t.Helper(); must(t, c.apply("", stored, v3.KindIPPool, name, spec)) }

	t.Log("Another spelling of the range is no change.")
	pool("six", "cidr: '2001:db8:42::00/56'")
	c.awaitField(pools, "six", "cidr", "2001:db8:42::00/56")
	pool("six", "cidr: '2001:db8:42::/56', natOutgoing: true")
	c.awaitField(pools, "six", "natOutgoing", "true")

	t.Log("A pool keeps its blockSize.")
	pool("four", "cidr: 10.4.0.0/16, blockSize: 24")
	c.awaitField(pools, "four", "blockSize", "24")
	pool("four", "cidr: 10.4.0.0/16, natOutgoing: true")
	c.awaitField(pools, "four", "natOutgoing", "true")
	pool("four", "cidr: 10.4.0.0/16, blockSize: 26")
	c.awaitProblems("blockSize cannot be changed")
	c.awaitField(pools, "four", "blockSize", "24")

	t.Log("A pool that is deleted and created again gets a new copy.")
	pool("typo", "cidr: 10.5.0.0/16")
	c.awaitField(pools, "typo", "cidr", "10.5.0.0/16")
	stopCopier()
	for name, spec := range map[string]string{"four": "cidr: 10.4.0.0/16, blockSize: 28", "six": "cidr: '2001:db8:43::/56'", "typo": "cidr: 10.5.0/16"} {
		must(t, c.remove(stored.WithResource(pools), name))
		pool(name, spec)
	}
	stop = c.startCopier()
	c.awaitField(pools, "four", "blockSize", "28")
	c.awaitField(pools, "six", "cidr", "2001:db8:43::/56")

	t.Log("With an invalid range it keeps its last valid copy.")
	c.awaitProblems("typo")
	c.awaitField(pools, "typo", "cidr", "10.5.0.0/16")
	must(t, c.remove(stored.WithResource(pools), "typo"))
	c.awaitProblems()
	return stop
}

package lab

import (
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// SlowVar names the environment variable that says how many times longer than on an
// ordinary computer things may take: on an emulated one, under a profiler. It is a number
// of at least 1, and 1 when it is not set.
const SlowVar = sandbox.SlowVar

// LightTrafficVar is the environment variable that reduces SlowRate to a tenth. It changes no time limit.
const LightTrafficVar = "CAUSEWAY_TEST_LIGHT_TRAFFIC"

// Slow is how long something may take here that may take d on an ordinary computer. It is
// for deadlines and limits, not for how long something is watched.
func Slow(d time.Duration) time.Duration {
	return sandbox.Slow(d)
}

// SlowRate is how many times a second something may be asked of this computer that an
// ordinary one does n times a second; at least 1.
func SlowRate(n int) int {
	by, _ := sandbox.Slowness()
	if os.Getenv(LightTrafficVar) != "" {
		by *= 10
	}
	return max(1, int(float64(n)/by))
}

// slowRouteRetention applies Slow to the option "-K SECONDS" in zebra's arguments. After that time a restarted zebra
// deletes the kernel routes that bgpd has not sent again. An emulated bgpd can need more than 30 s to send them.
func slowRouteRetention(args []string) []string {
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		if seconds, err := strconv.Atoi(args[i]); err == nil && args[i-1] == "-K" {
			retention := Slow(time.Duration(seconds) * time.Second)
			args[i] = strconv.Itoa(int(retention.Seconds()))
		}
	}
	return args
}

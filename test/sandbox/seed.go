package sandbox

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
)

// seedVar fixes the result of Seed. deploy/scripts/repeat-if-paused sets it, so that a repeat has the same seed.
const seedVar = "CAUSEWAY_TEST_SEED"

// Seed returns the seed for a random test that uses a lab. The test must print it.
func Seed() uint64 {
	text := os.Getenv(seedVar)
	if text == "" {
		return rand.Uint64N(1e9) + 1
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seed == 0 {
		panic(fmt.Sprintf("%s=%q: must be a positive number", seedVar, text))
	}
	return seed
}

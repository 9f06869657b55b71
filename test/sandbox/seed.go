package sandbox

import (
	"fmt"
	"os"
	"strconv"
)

// seedVar sets the result of Seed. `make test-random` and `make test-timing` draw a new value for each run.
const seedVar = "CAUSEWAY_TEST_SEED"

// Seed returns the seed for a random test, which is 1 by default. The test must print it.
// With "Random" in its name, the test also runs with a new seed in `make test-random`.
func Seed() uint64 {
	text := os.Getenv(seedVar)
	if text == "" {
		return 1
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seed == 0 {
		panic(fmt.Sprintf("%s=%q: must be a positive number", seedVar, text))
	}
	return seed
}

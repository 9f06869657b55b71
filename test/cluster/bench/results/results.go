// Package results summarizes the samples of the cluster's benchmarks, and writes their tables into documents.
package results

import (
	"math"
	"slices"
	"strconv"

	"github.com/causeway-net/causeway/test/bench/publish"
)

// Percentile returns the p-th percentile (0 to 100) of xs, interpolated between its two
// neighbours; NaN of none.
func Percentile(xs []float64, p float64) float64 {
	if len(xs) == 0 {
		return math.NaN()
	}
	s := slices.Sorted(slices.Values(xs))
	at := p / 100 * float64(len(s)-1)
	low := int(math.Floor(at))
	if low+1 >= len(s) {
		return s[len(s)-1]
	}
	return s[low] + (at-float64(low))*(s[low+1]-s[low])
}

// Number formats x with about three significant digits.
func Number(x float64) string {
	switch {
	case x >= 100:
		return strconv.FormatFloat(x, 'f', 0, 64)
	case x >= 10:
		return strconv.FormatFloat(x, 'f', 1, 64)
	}
	return strconv.FormatFloat(x, 'f', 2, 64)
}

// Write replaces the text between the markers of a make target in the document at path, and updates the summary
// of benchmarks.md.
func Write(path, target, tables string) error {
	return publish.Write(path, publish.Target(target), tables)
}

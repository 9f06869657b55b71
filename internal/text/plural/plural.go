// Package plural formats a count with its noun, and a shortened list.
package plural

import (
	"fmt"
	"strings"
)

// Count returns n followed by one if n is 1, and by many otherwise.
func Count[T int | int64 | uint64](n T, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// List joins the first limit names and counts the others, as in "a, b and 3 more".
func List(names []string, limit int) string {
	if more := len(names) - limit; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), more)
	}
	return strings.Join(names, ", ")
}

// Command causeway-gobgp runs the stock gobgp CLI with the local agent's speaker as its default target. The image and
// the packages link it as gobgp.
package main

import (
	"fmt"
	"os"

	"github.com/causeway-net/causeway/internal/process/gobgpcli"
)

func main() {
	fmt.Fprintln(os.Stderr, "gobgp:", gobgpcli.Exec(os.Args[1:]))
	os.Exit(127)
}

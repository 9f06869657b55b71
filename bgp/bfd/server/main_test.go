package server

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestMain runs a BFD process if the first argument is "bfd". Otherwise it runs the tests in a new network namespace,
// so that they never touch the host's.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "bfd" {
		if err := forbidNetlink(); err != nil {
			exit(err)
		}
		log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
		exit(New(Config{Dir: os.Args[2], Log: log, NoRealtime: true}).RunUntilSignal(context.Background()))
	}
	sandbox.Main(m, sandbox.Config{})
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

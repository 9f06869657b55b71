package child_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"testing"

	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/speaker"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestMain makes this binary three programs: the speaker, an agent to be killed, and the tests,
// which run in a network namespace of their own so that the root namespace is never touched.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case "speaker":
			in, err := child.Inherit()
			if err == nil {
				err = speaker.Run(context.Background(), speaker.Options{Inheritance: in, Stderr: crashOnUnknownType{}})
			}
			exit(err)
		case "agent":
			exit(agent(os.Args[2]))
		}
	}
	sandbox.Main(m, sandbox.Config{})
}

// agent starts a speaker, says where it is and waits to be killed.
func agent(runDir string) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	inst, err := child.Start(context.Background(), child.Config{
		Exe: exe, Args: []string{"speaker"}, RunDir: runDir, AllowWrites: true,
		Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
	if err != nil {
		return err
	}
	fmt.Println(inst.PID())
	<-inst.Died()
	return inst.Death().Err
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// crashOnUnknownType is the speaker's log. It simulates a defect of GoBGP that the message filter misses: it panics in the
// peer's goroutine when the message type 99 is logged.
type crashOnUnknownType struct{}

func (crashOnUnknownType) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("unknown message type 99")) {
		panic("simulated crash")
	}
	return os.Stderr.Write(line)
}

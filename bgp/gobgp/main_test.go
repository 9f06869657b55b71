package gobgp

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"testing"

	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/bgp/speaker"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestMain makes this binary two programs: the speaker, and the tests, whose network namespace
// is the node. The root namespace is never touched.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "speaker" {
		in, err := child.Inherit()
		if err == nil {
			err = speaker.Run(context.Background(), speaker.Options{Inheritance: in, Stderr: crashOnUnknownType{}})
		}
		exit(err)
	}
	// The tests with real routers mostly wait for their timers. The command line overrides this default.
	if err := flag.Set("test.parallel", "32"); err != nil {
		exit(err)
	}
	debug.SetGCPercent(400) // a simulated speaker has a small heap and much garbage
	sandbox.Main(m, sandbox.Config{PrivateMounts: true})
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// crashLine is the part of a log line at which the speaker of a test crashes.
const crashLine = "unknown message type 99"

// crashOnUnknownType is the speaker's log. It simulates a defect of GoBGP that the message filter misses: it panics in the
// peer's goroutine when the message type 99 is logged.
type crashOnUnknownType struct{}

func (crashOnUnknownType) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(crashLine)) {
		panic("simulated crash")
	}
	return os.Stderr.Write(line)
}

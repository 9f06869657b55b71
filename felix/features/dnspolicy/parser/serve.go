package parser

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Serve is the child's main function. It answers the requests on stdin until the agent closes it.
func Serve() error {
	if os.Getuid() != UID {
		return errors.New("the DNS parser is started by causeway agent, not by hand")
	}
	in, inErr := newRawPipe(unix.Stdin)
	out, outErr := newRawPipe(unix.Stdout)
	if err := errors.Join(inErr, outErr, restrict()); err != nil {
		return err
	}
	if err := serve(in, out); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// restrict gives up the rights that the process has needed only to start.
func restrict() error {
	signal.Ignore(unix.SIGTERM, unix.SIGINT) // a stopping agent still drains its queue
	runtime.GOMAXPROCS(1)
	// ps would show "exe". The call fails in a binary with cgo.
	name := []byte("causeway-dns\x00")
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_NAME, uintptr(unsafe.Pointer(&name[0])), 0)

	// Without new descriptors the process can open no file and no socket, also on a kernel without Landlock.
	// The runtime has opened its poller for the pipes.
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("setrlimit(RLIMIT_NOFILE): %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("prctl(PR_SET_DUMPABLE): %w", err)
	}
	return nil
}

func serve(in io.Reader, out io.Writer) error {
	t := newTracker()
	r := bufio.NewReaderSize(in, bufferSize)
	buffer := make([]byte, 4, bufferSize)
	var result Result
	for {
		count, err := next(r, 2)
		if err != nil {
			return err
		}
		t.advance(time.Now())
		reply := buffer
		for i := range int(be.Uint16(count)) {
			p, err := readPacket(r)
			if err != nil {
				return err
			}
			result = Result{result.Answers[:0], result.Rejected[:0]}
			t.packet(i, p, &result)
			reply = appendOutcome(reply, result)
		}
		be.PutUint32(reply, uint32(len(reply)-4))
		if _, err := out.Write(reply); err != nil {
			return err
		}
	}
}

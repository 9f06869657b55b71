package parser

import (
	"cmp"
	"io"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawPipe is the child's end of a pipe. It waits in the runtime's poller, and its system calls bypass the scheduler.
// Those of os.File would wake the runtime's monitor thread for each request.
type rawPipe struct{ conn syscall.RawConn }

func newRawPipe(fd int) (rawPipe, error) {
	if err := unix.SetNonblock(fd, true); err != nil {
		return rawPipe{}, err
	}
	own, err := unix.Dup(fd) // os.Stdin and os.Stdout own the originals
	if err != nil {
		return rawPipe{}, err
	}
	conn, err := os.NewFile(uintptr(own), "pipe").SyscallConn()
	return rawPipe{conn}, err
}

func (p rawPipe) Read(b []byte) (int, error) {
	n, err := transfer(p.conn.Read, unix.SYS_READ, b)
	if n == 0 && len(b) > 0 {
		err = cmp.Or(err, io.EOF)
	}
	return n, err
}

func (p rawPipe) Write(b []byte) (written int, err error) {
	for n := 0; written < len(b) && err == nil; written += n {
		n, err = transfer(p.conn.Write, unix.SYS_WRITE, b[written:])
	}
	return written, err
}

func transfer(whenReady func(func(fd uintptr) bool) error, call uintptr, b []byte) (int, error) {
	var n uintptr
	var errno unix.Errno
	err := whenReady(func(fd uintptr) bool {
		n, _, errno = unix.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		return errno != unix.EAGAIN
	})
	if err != nil || errno != 0 {
		return 0, cmp.Or(err, error(errno))
	}
	return int(n), nil
}

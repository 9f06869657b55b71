// Package realtime keeps the BFD process independent of the disk. Real-time priority does not help a process that waits
// for a page of its binary or for its log, and a busy disk can take longer than the detection time.
package realtime

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// LockBinary reads the running binary into memory, and keeps the kernel from evicting it. mlockall(2) would also count
// the address space that the Go runtime reserves, which exceeds RLIMIT_MEMLOCK.
func LockBinary() error {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(maps)) {
		var start, end uintptr
		var permissions, offset, device, inode string
		if _, err := fmt.Sscanf(line, "%x-%x %s %s %s %s", &start, &end, &permissions, &offset, &device, &inode); err != nil {
			return fmt.Errorf("/proc/self/maps: %q: %w", line, err)
		}
		if inode == "0" || permissions[0] != 'r' {
			continue
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK, start, end-start, 0); errno != 0 {
			return fmt.Errorf("mlock of %d bytes: %w", end-start, errno)
		}
	}
	return nil
}

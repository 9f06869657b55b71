package results

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// Machine describes this computer, and the file system of dir.
func Machine(dir string) string {
	disk := "another file system"
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) == nil {
		switch int64(fs.Type) {
		case unix.EXT4_SUPER_MAGIC:
			disk = "ext4"
		case unix.XFS_SUPER_MAGIC:
			disk = "xfs"
		case unix.BTRFS_SUPER_MAGIC:
			disk = "btrfs"
		case unix.TMPFS_MAGIC:
			disk = "tmpfs, where fsync costs nothing"
		}
	}
	release := "unknown"
	var u unix.Utsname
	if unix.Uname(&u) == nil {
		release = unix.ByteSliceToString(u.Release[:])
	}
	var kib float64
	_, _ = fmt.Sscan(field("/proc/meminfo", "MemTotal"), &kib) // zero shows that it is unknown
	return fmt.Sprintf("%s, %d cores, %.0f GiB, Linux %s, %s, %s", field("/proc/cpuinfo", "model name"),
		runtime.NumCPU(), kib/(1<<20), release, runtime.Version(), disk)
}

// field returns the value of the first line "name : value" of a file.
func field(path, name string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return "unknown"
	}
	for line := range strings.Lines(string(b)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}

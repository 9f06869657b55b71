package confine

import (
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// errNoLandlock says that the kernel has no Landlock (before Linux 5.13, or switched off).
var errNoLandlock = errors.New("Landlock is not available in this kernel")

const (
	accessRun = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE
	// accessAll is every right of the first version of Landlock.
	accessAll = unix.LANDLOCK_ACCESS_FS_MAKE_SYM<<1 - 1
)

// loaderPaths is what a dynamically linked program needs before its first instruction. A
// released causeway is linked statically and gets none of it.
var loaderPaths = []string{"/lib", "/lib64", "/usr/lib", "/usr/lib64", "/etc/ld.so.cache"}

// Versions of Landlock's interface (landlock(7)).
const (
	abiPorts  = 4 // Linux 6.7: TCP ports
	abiScopes = 6 // Linux 6.12: signals and sockets in the abstract namespace
)

// rulePort is LANDLOCK_RULE_NET_PORT, and portAttr its struct landlock_net_port_attr
// (include/uapi/linux/landlock.h).
const rulePort = 2

type portAttr struct{ access, port uint64 }

// landlockABI is the version that the kernel has; 0: none.
func landlockABI() int {
	abi, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0
	}
	return int(abi)
}

// landlock takes the file system away from the calling thread and from every process it
// starts: exe can be read and executed, a socket can be created in dir unless it is nil. Where
// the kernel can refuse it, they can use no TCP ports but those given, send signals to nobody
// but each other, and connect to no sockets in the abstract namespace (containerd's shims have
// some). no_new_privs must be set.
func landlock(exe, dir *os.File, ports Ports) error {
	abi := landlockABI()
	if abi == 0 {
		return errNoLandlock
	}
	attr := unix.LandlockRulesetAttr{Handled_access_fs: accessAll}
	if abi >= 2 {
		attr.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_REFER
	}
	if abi >= 3 {
		attr.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_TRUNCATE
	}
	if abi >= 5 {
		attr.Handled_access_fs |= unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
	}
	if abi >= abiPorts && !ports.Any() {
		attr.Handled_access_net = unix.LANDLOCK_ACCESS_NET_BIND_TCP | unix.LANDLOCK_ACCESS_NET_CONNECT_TCP
	}
	if abi >= abiScopes {
		attr.Scoped = unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET | unix.LANDLOCK_SCOPE_SIGNAL
	}
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&attr)), unsafe.Sizeof(attr), 0)
	if errno != 0 {
		return fmt.Errorf("landlock_create_ruleset: %w", errno)
	}
	defer unix.Close(int(fd))
	allow := func(f *os.File, access uint64) error {
		rule := unix.LandlockPathBeneathAttr{Allowed_access: access, Parent_fd: int32(f.Fd())}
		_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, fd, unix.LANDLOCK_RULE_PATH_BENEATH,
			uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
		runtime.KeepAlive(f)
		if errno != 0 {
			return fmt.Errorf("landlock_add_rule %s: %w", f.Name(), errno)
		}
		return nil
	}
	if err := allow(exe, accessRun); err != nil {
		return err
	}
	if dir != nil {
		if err := allow(dir, unix.LANDLOCK_ACCESS_FS_MAKE_SOCK); err != nil {
			return err
		}
	}
	if attr.Handled_access_net != 0 {
		if err := ports.allow(fd); err != nil {
			return err
		}
	}
	if dynamic(exe) {
		for _, p := range loaderPaths {
			f, err := os.OpenFile(p, unix.O_PATH, 0)
			if err != nil {
				continue
			}
			access := uint64(accessRun)
			if st, err := f.Stat(); err == nil && st.IsDir() {
				access |= unix.LANDLOCK_ACCESS_FS_READ_DIR
			}
			err = allow(f, access)
			f.Close()
			if err != nil {
				return err
			}
		}
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, fd, 0, 0); errno != 0 {
		return fmt.Errorf("landlock_restrict_self: %w", errno)
	}
	return nil
}

// Ports are the TCP ports that the child may use. None at all means any.
type Ports struct{ Listen, Connect []uint16 }

// Any reports whether all ports are allowed.
func (p Ports) Any() bool { return len(p.Listen)+len(p.Connect) == 0 }

// Reaches reports whether the child can connect to the port on this kernel.
func (p Ports) Reaches(port uint16) bool {
	return p.Any() || slices.Contains(p.Connect, port) || landlockABI() < abiPorts
}

// allow adds the rules for the ports to a ruleset.
func (p Ports) allow(ruleset uintptr) error {
	rights := map[uint16]uint64{
		0: unix.LANDLOCK_ACCESS_NET_BIND_TCP, // how a socket that connects is bound to its address
	}
	for _, port := range p.Listen {
		rights[port] |= unix.LANDLOCK_ACCESS_NET_BIND_TCP
	}
	for _, port := range p.Connect {
		rights[port] |= unix.LANDLOCK_ACCESS_NET_CONNECT_TCP
	}
	for port, access := range rights {
		rule := portAttr{access, uint64(port)}
		if _, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, ruleset, rulePort, uintptr(unsafe.Pointer(&rule)), 0, 0, 0); errno != 0 {
			return fmt.Errorf("landlock_add_rule port %d: %w", port, errno)
		}
	}
	return nil
}

// dynamic says whether the program names an interpreter (ld.so).
func dynamic(exe *os.File) bool {
	f, err := elf.NewFile(exe)
	if err != nil {
		return false
	}
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP {
			return true
		}
	}
	return false
}

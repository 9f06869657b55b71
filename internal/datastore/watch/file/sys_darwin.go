package file

import "syscall"

func ctime(st *syscall.Stat_t) int64 { return st.Ctimespec.Nano() }

// openForWriting returns false, because macOS has no file leases. Only `causewayctl check` uses this package there.
func openForWriting(string) bool { return false }

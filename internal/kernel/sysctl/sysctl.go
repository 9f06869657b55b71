// Package sysctl reads and writes sysctls. A name is a path such as "net/ipv4/ip_forward". The sysctls below net are
// those of the calling thread's network namespace.
package sysctl

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
)

// Dir is a mount of the sysctls.
type Dir struct {
	// Root is the directory. Optional: /proc/sys.
	Root string
	// Log receives a line for each change that Set makes. Optional.
	Log *slog.Logger
}

func (d Dir) root() string { return cmp.Or(d.Root, "/proc/sys") }

// Read returns a value, or "" if the sysctl cannot be read.
func (d Dir) Read(name string) string {
	value, _ := os.ReadFile(filepath.Join(d.root(), name))
	return strings.TrimSpace(string(value))
}

// Set writes a value unless the sysctl has it.
func (d Dir) Set(name, value string) error {
	old := d.Read(name)
	if old == value {
		return nil
	}
	err := d.Write(name, value)
	if err == nil && d.Log != nil {
		d.Log.Info("sysctl set", "name", dotted(name), "value", value, "was", old)
	}
	return err
}

// Write writes a value without reading the old one. The error of a missing sysctl matches fs.ErrNotExist.
func (d Dir) Write(name, value string) error {
	f, err := os.OpenFile(filepath.Join(d.root(), name), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString(value)
		err = errors.Join(err, f.Close())
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(name, "net/ipv6/"):
		return fmt.Errorf("sysctl %s=%s (is IPv6 enabled?): %w", dotted(name), value, err)
	}
	return fmt.Errorf("sysctl %s=%s (is %s writable for the agent?): %w", dotted(name), value, d.root(), err)
}

func dotted(name string) string { return strings.ReplaceAll(name, "/", ".") }

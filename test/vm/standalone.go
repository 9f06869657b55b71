package vm

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
)

// Standalone writes an initramfs to dir, and returns QEMU's arguments for an emulated machine that runs only that.
// Such a machine shares no files with the computer, so it can migrate. programs maps names in its root directory to
// their content, and must include "init". The modules are in /modules, sorted in the order in which to load them.
func Standalone(ctx context.Context, dir string, programs map[string][]byte, modules ...string) ([]string, error) {
	cache, err := Cache()
	if err != nil {
		return nil, err
	}
	k, err := stockKernel(ctx, KernelRelease, cache, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	var a archive
	if err := a.addModules(ctx, k, modules); err != nil {
		return nil, err
	}
	for name, content := range programs {
		a.add(name, 0o100755, content)
	}
	initrd := filepath.Join(dir, "initramfs")
	args := append(tcg.args(), "-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
		"-kernel", k.image(), "-initrd", initrd, "-append", tcg.cmdline())
	return args, os.WriteFile(initrd, a.end(), 0o644)
}

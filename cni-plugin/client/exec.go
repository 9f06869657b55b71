package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

var errNoPlugin = errors.New("not found")

// findPlugin returns the path of a plugin's binary in CNI_PATH.
func (c Config) findPlugin(name string) (string, error) {
	for _, dir := range filepath.SplitList(c.Getenv("CNI_PATH")) {
		path := filepath.Join(dir, name)
		if st, err := os.Stat(path); err == nil && st.Mode().IsRegular() {
			return filepath.Abs(path)
		}
	}
	return "", fmt.Errorf("plugin %s: %w in CNI_PATH %q; install it, or delete the agent's pod on this node", name, errNoPlugin, c.Getenv("CNI_PATH"))
}

// runPlugin executes another plugin for the current request. An error that the plugin prints is a *wire.Error.
func (c Config) runPlugin(path string, conf []byte) ([]byte, error) {
	cmd := exec.Command(path)
	cmd.Env = append(os.Environ(), delegatedVar+"=1")
	for _, name := range []string{"CNI_COMMAND", "CNI_CONTAINERID", "CNI_NETNS", "CNI_IFNAME", "CNI_ARGS", "CNI_PATH"} {
		cmd.Env = append(cmd.Env, name+"="+c.Getenv(name))
	}
	// At its timeout the runtime kills only this process. The child must not continue an ADD during the following DEL.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stdin, cmd.Stderr = bytes.NewReader(conf), c.Stderr
	out, err := cmd.Output()
	if err == nil {
		return bytes.TrimSpace(out), nil
	}
	if failure := new(wire.Error); json.Unmarshal(out, failure) == nil && failure.Msg != "" {
		return nil, failure
	}
	return nil, fmt.Errorf("plugin %s failed: %w", path, err)
}

package client

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// A failed DEL must not have a text that containerd takes for success.
func TestFailedDELIsRepeated(t *testing.T) {
	for name, c := range map[string]struct{ portmap, want string }{
		"portmap is missing":  {"", "install it"},
		"iptables is missing": {`echo '{"code":999,"msg":"iptables: executable file not found","details":"nft not found"}'; exit 1`, "iptables"},
		"a file is missing":   {`echo '{"code":999,"msg":"open /run/xtables.lock: no such file or directory"}'; exit 1`, "xtables.lock"},
		"the agent is absent": {"exit 0", "is not running"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if c.portmap != "" {
				if err := os.WriteFile(filepath.Join(dir, "portmap"), []byte("#!/bin/sh\n"+c.portmap), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			conf := fmt.Sprintf(`{"type":%q,"socket":"%s/s","runtimeConfig":{"portMappings":[{"hostPort":80}]}}`, wire.ChainPlugin, dir)
			code, stdout, _ := run(map[string]string{"CNI_COMMAND": "DEL", "CNI_PATH": dir}, conf)
			var failure wire.Error
			if err := json.Unmarshal([]byte(stdout), &failure); err != nil || code != 1 || !strings.Contains(failure.Error(), c.want) {
				t.Fatalf("exit %d, %s; want an error with %q", code, stdout, c.want)
			}
			if strings.Contains(stdout, "not found") || strings.Contains(stdout, "no such file or directory") {
				t.Errorf("containerd ignores the error %s", stdout)
			}
		})
	}
}

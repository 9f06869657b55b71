// Package flagenv sets command-line flags from environment variables.
package flagenv

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
)

// calicoNames maps variables of Calico's node container to the flags with the same meaning.
var calicoNames = map[string]string{
	"IP_AUTODETECTION_METHOD":  "ip-autodetection-method",
	"IP6_AUTODETECTION_METHOD": "ip6-autodetection-method",
}

// serviceLink matches the NAME=VALUE pairs that the kubelet injects for each Service of a pod's namespace
// (pkg/kubelet/envvars). NAME starts with the Service's name, so the Service causeway-announce yields
// CAUSEWAY_ANNOUNCE_PORT. Only the value distinguishes that from a setting.
var serviceLink = regexp.MustCompile(`^[A-Z0-9_]+_(` +
	`SERVICE_HOST=[0-9a-f.:]+|SERVICE_PORT(_[A-Z0-9_]+)?=[0-9]+|` +
	`PORT=(tcp|udp|sctp)://.+|PORT_[0-9]+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=.+)$`)

// Set sets each flag that is not on the command line from CAUSEWAY_<FLAG>: --node-name is CAUSEWAY_NODE_NAME.
// Calico's variables are accepted too, with lower precedence. A variable CAUSEWAY_* that names no flag is an error,
// unless the kubelet injected it for a Service.
func Set(flags *pflag.FlagSet, environ []string) error {
	for _, kv := range environ {
		name, value, _ := strings.Cut(kv, "=")
		if f := flags.Lookup(calicoNames[name]); f != nil && !f.Changed {
			if err := f.Value.Set(value); err != nil {
				return fmt.Errorf("environment: %s: %w", name, err)
			}
			continue
		}
		name, ok := strings.CutPrefix(name, "CAUSEWAY_")
		if !ok || serviceLink.MatchString(kv) {
			continue
		}
		flag := flags.Lookup(strings.ReplaceAll(strings.ToLower(name), "_", "-"))
		if flag == nil {
			return fmt.Errorf("environment: CAUSEWAY_%s names no setting; `causeway agent --help` lists them", name)
		}
		if flag.Changed {
			continue
		}
		if err := flags.Set(flag.Name, value); err != nil {
			return fmt.Errorf("environment: CAUSEWAY_%s: %w", name, err)
		}
	}
	return nil
}

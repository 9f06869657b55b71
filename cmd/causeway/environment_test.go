package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/causeway-net/causeway/internal/process/flagenv"
)

// serviceLinks returns the variables that a kubelet injects for a Service (pkg/kubelet/envvars).
func serviceLinks(service, address, protocol string) []string {
	name := strings.ToUpper(strings.ReplaceAll(service, "-", "_"))
	host := address
	if strings.Contains(address, ":") {
		host = "[" + address + "]"
	}
	url, port := protocol+"://"+host+":9091", name+"_PORT_9091_"+strings.ToUpper(protocol)
	return []string{
		name + "_SERVICE_HOST=" + address, name + "_SERVICE_PORT=9091", name + "_SERVICE_PORT_HTTP_METRICS=9091", name + "_PORT=" + url,
		port + "=" + url, port + "_PROTO=" + protocol, port + "_PORT=9091", port + "_ADDR=" + address,
	}
}

// TestServiceLinks checks that no Service changes a flag or stops a command, also if its name is the start of a flag's.
func TestServiceLinks(t *testing.T) {
	for _, cmd := range []*cobra.Command{agentCommand(), controllerCommand(), installCommand(), bfdCommand()} {
		flags := cmd.Flags()
		services := []string{"causeway", "causeway-metrics", "causeway-agent-metrics"}
		flags.VisitAll(func(f *pflag.Flag) { services = append(services, "causeway-"+strings.TrimSuffix(f.Name, "-port")) })
		for _, service := range services {
			for protocol, address := range map[string]string{"tcp": "10.96.0.50", "udp": "fd96::a", "sctp": "10.96.0.51"} {
				if err := flagenv.Set(flags, serviceLinks(service, address, protocol)); err != nil || flags.NFlag() > 0 {
					t.Fatalf("%s beside the Service %s: %d flags are set, error %v", cmd.Name(), service, flags.NFlag(), err)
				}
			}
		}
		// The variable of each flag is still a setting.
		flags.VisitAll(func(f *pflag.Flag) {
			variable := "CAUSEWAY_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
			if err := flagenv.Set(flags, []string{variable + "=1"}); err == nil && !f.Changed {
				t.Errorf("%s ignores %s", cmd.Name(), variable)
			}
		})
	}
}

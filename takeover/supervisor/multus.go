package supervisor

import (
	"github.com/causeway-net/causeway/cni-plugin/install"
	"github.com/causeway-net/causeway/internal/status"
)

// multusAgent is an agent that is unhealthy while the container runtime bypasses Multus.
type multusAgent struct {
	Agent
	cni install.Calico
}

func (a multusAgent) Health() (status.Status, []string) {
	st, problems := a.Agent.Health()
	if err := a.cni.BypassesMultus(); err != nil {
		problems = append(problems, err.Error()+"; revert this node, restart its pod of Multus, and take it again")
	}
	return st, problems
}

package client

import (
	"strings"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// rewordDELError makes containerd repeat a failed DEL. Its library takes an error for success if the text contains
// "not found", or "no such file or directory" when the network namespace is gone (containerd/go-cni, Remove). The pod's
// host ports and address would then stay. These words can come from the agent, another plugin or a system call.
func rewordDELError(e *wire.Error) {
	words := strings.NewReplacer("not found", "missing", "no such file or directory", "missing file or directory")
	e.Msg = words.Replace(e.Msg)
	e.Details = words.Replace(e.Details)
}

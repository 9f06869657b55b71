package file

import (
	stdjson "encoding/json"
	"reflect"
	"strings"

	"github.com/causeway-net/causeway/internal/calico/installation"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/spelling"
)

func isOperatorAPI(apiVersion string) bool {
	return strings.HasPrefix(apiVersion, installation.Group+"/")
}

// operatorKinds are the kinds of Calico's operator other than Installation, with the reason why Causeway
// does not need them. Those of Calico Enterprise have no reason.
var operatorKinds = map[string]string{
	"APIServer":    "Causeway serves projectcalico.org/v3 by CRDs",
	"ImageSet":     "Causeway has one image, which the Helm values name",
	"TigeraStatus": "`causewayctl status` shows the state of a node",
	"Goldmane":     "the agents record flows if the FelixConfiguration has flowLogsLocalReporter: Enabled",
	"Whisker":      "`causewayctl flows` lists the flows, and `causewayctl fabric` has a service map",

	"ApplicationLayer": "", "Authentication": "", "Compliance": "", "GatewayAPI": "", "IntrusionDetection": "",
	"Istio": "", "LogCollector": "", "LogStorage": "", "ManagementCluster": "", "ManagementClusterConnection": "", "Manager": "",
	"Monitor": "", "NonClusterHost": "", "PacketCaptureAPI": "", "PolicyRecommendation": "", "Tenant": "",
	"TLSPassthroughRoute": "", "TLSTerminatedRoute": "",
}

// operatorProblem reports an object of Calico's operator. An Installation is an error in an agent's
// directory, because its pools are not applied there.
func operatorProblem(kind string, opt watch.Options) model.Problem {
	reason, known := operatorKinds[kind]
	switch {
	case kind == installation.Kind && opt.KeepContent:
		return model.Problem{Message: "is not read by Causeway; use its equivalent objects and flags", Ignored: true}
	case kind == installation.Kind:
		return model.Problem{Message: "is not read by the agent; `causewayctl check` prints the equivalent objects and flags"}
	case kind == watch.KindEgressGateway:
		return model.Problem{Message: "is not read in this API group; change apiVersion to " + kinds[kind].apiVersion, Ignored: true}
	case reason != "":
		return model.Problem{Message: "is not needed: " + reason, Ignored: true}
	case known:
		return model.Problem{Message: "is not needed by Causeway, which has no equivalent of this component of Calico", Ignored: true}
	}
	message := "is not a known kind of " + installation.Group
	if near := spelling.Nearest(kind, append(sortedKeys(operatorKinds), installation.Kind)); near != "" {
		message += "; did you mean " + quoteAll([]string{near}) + "?"
	}
	return model.Problem{Message: message}
}

// convertInstallation checks the fields of an Installation and converts it.
func convertInstallation(content map[string]any) (*installation.Equivalent, []model.Problem) {
	s := strict{kind: installation.Kind, tolerate: installation.KnownField}
	s.check("", content, reflect.TypeFor[installation.Installation]())
	var problems []model.Problem
	for _, e := range s.errs {
		problems = append(problems, model.Problem{Field: e.path, Message: e.message})
	}
	if len(problems) > 0 {
		return nil, problems
	}
	data, err := stdjson.Marshal(content)
	if err != nil {
		return nil, []model.Problem{{Message: err.Error()}}
	}
	return installation.Convert(data)
}

package kube

import "github.com/causeway-net/causeway/internal/fault"

var faultUnauthorized = fault.Declare("credentials-rejected", fault.Critical,
	"The API server rejects the agent's token. New pods fail or are blocked.",
	"Restart the pods of the agents and the controller, or renew the agent's kubeconfig.")

package main

import (
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

func TestTraceNamesAPendingPolicy(t *testing.T) {
	pod := model.PolicyEndpointID{Kind: model.EndpointWorkload, Namespace: "shop", Name: "web"}
	for endpoint, want := range map[string]string{
		pod.String():      "deny: the pod's policy is pending",
		"HostEndpoint n1": "deny: no policy decides",
	} {
		if got := why(status.Stage{Endpoint: endpoint, Decision: "deny", Reason: "default"}); got != want {
			t.Errorf("%s: %q, want %q", endpoint, got, want)
		}
	}
}

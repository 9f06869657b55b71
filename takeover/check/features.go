package check

import (
	"context"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/installation"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/detect"
)

// This file checks the features that the operator and calico-kube-controllers provide, and that end with them.

var gatewayAPIs = schema.GroupVersionResource{Group: installation.Group, Version: "v1", Resource: "gatewayapis"}

// checkGateway finds the operator's Envoy Gateway. The garbage collector deletes it with the GatewayAPI, which owns it.
func (c *checker) checkGateway(ctx context.Context) error {
	return c.client.Each(ctx, gatewayAPIs, func(o *unstructured.Unstructured) {
		c.block("The operator runs Envoy Gateway. `takeover finish` would delete it, and its Gateways would stop serving.",
			"Move the Gateways to an implementation that you install yourself, then delete this object.", keyOf(o).String())
	})
}

// checkControllers finds a variable of calico-kube-controllers that overrides autoCreate. Causeway reads only the field.
func (c *checker) checkControllers(ctx context.Context) error {
	const variable = "AUTO_HOST_ENDPOINTS"
	o, err := c.client.Get(ctx, convert.Stored.WithResource("kubecontrollersconfigurations"), "default")
	if err != nil {
		return err
	}
	value := detect.Field(o, "status", "environmentVars", variable)
	enabled := detect.Field(o, "spec", "controllers", "node", "hostEndpoint", "autoCreate") == string(v3.Enabled)
	if value != "" && strings.EqualFold(value, string(v3.Enabled)) != enabled {
		c.block("A variable of calico-kube-controllers decides whether nodes get HostEndpoints. Causeway would do the opposite.",
			"Set .spec.controllers.node.hostEndpoint.autoCreate of the KubeControllersConfiguration default to the same value.",
			"calico-kube-controllers: "+variable+"="+value)
	}
	return nil
}

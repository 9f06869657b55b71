package check

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/export"
)

// This file checks the settings of calico-node that differ between the nodes.

var addressAnnotations = map[string]string{"IP": watch.AnnotationIPv4Address, "IP6": watch.AnnotationIPv6Address}

const methodRemedy = "Set calico-node's IP or IP6 to autodetect, with a method that finds the present addresses, such as cidr=SUBNET."

// checkNodeEnv checks the variables from the pod's fields. It follows readObjects and readNodes.
func (c *checker) checkNodeEnv() {
	for _, family := range []string{"IP", "IP6"} {
		if _, err := export.Autodetection(c.Calico.Env, family); err != nil {
			c.block("The agents cannot use calico-node's way to find the node's address.", methodRemedy, err.Error())
		}
	}
	for _, variable := range slices.Sorted(maps.Keys(c.cluster.NodeEnv)) {
		place := "calico-node: " + variable + "=" + c.cluster.NodeEnv[variable]
		switch parameter, felix := strings.CutPrefix(strings.ToUpper(variable), "FELIX_"); {
		case addressAnnotations[strings.TrimSuffix(variable, "_AUTODETECTION_METHOD")] != "":
			c.block("The agents cannot use calico-node's way to find the node's address.", methodRemedy, place)
		case variable == "KUBERNETES_SERVICE_HOST":
			c.differ("calico-node reaches the API server at an address of its node. The agents use the Service kubernetes.", "Make sure that the hosts reach that Service.", place)
		case !felix || parameter == "FELIXHOSTNAME" || strings.HasPrefix(parameter, "TYPHA"):
		case strings.HasPrefix(parameter, "PROMETHEUSMETRICS") && len(c.felixPlaces("prometheusMetricsEnabled", detect.IsTrue)) > 0:
			c.requireNodeField(parameter, place) // without its host, the agent would listen on all addresses (I7)
		case strings.HasPrefix(parameter, "HEALTH") || strings.HasPrefix(parameter, "PROMETHEUS") || strings.HasPrefix(parameter, "GO"):
			c.addIgnoredSetting(parameter, "calico-node: "+variable, place)
		default:
			c.requireNodeField(parameter, place)
		}
	}
}

// requireNodeField requires the field for a per-node variable in each node's FelixConfiguration.
func (c *checker) requireNodeField(parameter, place string) {
	set := map[string]bool{}
	for _, o := range c.converted {
		if o.GetKind() == v3.KindFelixConfiguration {
			spec, _, _ := unstructured.NestedMap(o.Object, "spec")
			set[o.GetName()] = slices.ContainsFunc(slices.Collect(maps.Keys(spec)), func(field string) bool { return strings.EqualFold(field, parameter) })
		}
	}
	for name := range c.nodes {
		if !set["node."+name] {
			c.block("A variable of Felix has another value on each node ("+place+"). The agents read only FelixConfigurations.",
				"Set that field to the node's value in these objects, or remove the variable.", "FelixConfiguration node."+name)
		}
	}
	c.differ("Nodes that join later do not get these variables.", "Create a FelixConfiguration node.NAME for each new node.", place)
}

// checkNodeAddress finds an address that the agent would replace or remove at `takeover finish`. The agent in standby
// checks the methods that depend on the host's links.
func (c *checker) checkNodeAddress(n *corev1.Node) {
	for family, annotation := range addressAnnotations {
		text, _, _ := strings.Cut(n.Annotations[annotation], "/")
		present, err := netip.ParseAddr(text)
		method, invalid := export.Autodetection(c.Calico.Env, family)
		if err != nil || invalid != nil {
			continue
		}
		next := present.String()
		switch method {
		case "none":
			next = "none"
		case "", "kubernetes-internal-ip":
			for _, a := range slices.Backward(n.Status.Addresses) {
				if addr, err := netip.ParseAddr(a.Address); err == nil && a.Type == corev1.NodeInternalIP && addr.Is4() == present.Is4() && addr.IsGlobalUnicast() {
					next = addr.String()
				}
			}
		}
		if next != present.String() {
			c.block("The addresses of these nodes would change at `takeover finish`.", methodRemedy, "Node "+n.Name+": from "+text+" to "+next)
		}
	}
}

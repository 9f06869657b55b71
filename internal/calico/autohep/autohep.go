// Package autohep defines the names and the settings of automatic HostEndpoints, as Calico 3.30 to 3.32 have them
// (kube-controllers/pkg/controllers/node/hostendpoints.go). The package does no I/O.
package autohep

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/match/selector"
)

// The name suffix, the label and the profile of every automatic HostEndpoint.
const (
	Suffix         = "-auto-hep"
	LabelCreatedBy = "projectcalico.org/created-by"
	CreatedBy      = "calico-kube-controllers"
	Profile        = "projectcalico-default-allow"
)

// InterfacesAnnotation on a Node holds a JSON list of Interface, sorted by name.
const InterfacesAnnotation = "projectcalico.org/Interfaces"

// Interface is one interface of a node.
type Interface struct {
	Name      string   `json:"name,omitempty"`
	Addresses []string `json:"addresses,omitempty"`
}

// Name returns the name of an automatic HostEndpoint, given the node and optionally the template and the interface.
// A name that is too long is replaced by its hash. So is a name with invalid characters, for which Calico fails.
func Name(parts ...string) string {
	name := strings.Join(parts, "-") + Suffix
	if len(validation.IsDNS1123Subdomain(name)) == 0 {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	hash := strings.NewReplacer("-", "", "_", "").Replace(base64.RawURLEncoding.EncodeToString(sum[:]))
	return strings.ToLower(hash) + Suffix
}

// Automatic reports whether a HostEndpoint belongs to the controller. All others belong to users.
func Automatic(name string, labels map[string]string) bool {
	return strings.HasSuffix(name, Suffix) && labels[LabelCreatedBy] == CreatedBy
}

// Template is a parsed template.
type Template struct {
	v3.HostEndpointTemplate
	Selector *selector.Selector
	CIDRs    []netip.Prefix
	Pattern  *regexp.Regexp // nil: one HostEndpoint without an interface name
}

// TemplateError describes an invalid template.
type TemplateError struct {
	Field string // path in the KubeControllersConfiguration
	Err   error
}

// TemplatesField is the path of the templates in the KubeControllersConfiguration.
const TemplatesField = ".spec.controllers.node.hostEndpoint.templates"

// ParseTemplates returns the valid templates, and one error for each of the others (I6).
func ParseTemplates(in []v3.HostEndpointTemplate) (valid []Template, invalid []TemplateError) {
	names := map[string]bool{}
	for i := range in {
		t := Template{HostEndpointTemplate: in[i]}
		name, err := t.parse()
		if err == nil && names[t.GenerateName] {
			name, err = "generateName", fmt.Errorf("is %q, as in an earlier template; must be unique", t.GenerateName)
		}
		if err != nil {
			invalid = append(invalid, TemplateError{fmt.Sprintf("%s[%d].%s", TemplatesField, i, name), err})
			continue
		}
		names[t.GenerateName] = true
		valid = append(valid, t)
	}
	return valid, invalid
}

// parse sets the parsed fields. It returns the name of the first invalid field with its error.
func (t *Template) parse() (name string, err error) {
	if t.InterfacePattern == "" && len(t.InterfaceCIDRs) == 0 {
		return "interfaceCIDRs", errors.New("and interfacePattern are both missing; set at least one")
	}
	if (t.GenerateName != "" || t.InterfacePattern != "") && len(validation.IsDNS1123Subdomain(t.GenerateName)) > 0 {
		return "generateName", fmt.Errorf("is %q; must be a name of lower-case letters, digits, '-' and '.'", t.GenerateName)
	}
	if t.Selector, err = selector.Parse(t.NodeSelector); err != nil {
		return "nodeSelector", fmt.Errorf("is not a valid selector: %w", err)
	}
	for _, text := range t.InterfaceCIDRs {
		cidr, err := netip.ParsePrefix(text)
		if err != nil {
			return "interfaceCIDRs", fmt.Errorf("has %q; must be CIDRs, such as 192.0.2.0/24", text)
		}
		t.CIDRs = append(t.CIDRs, cidr)
	}
	if t.InterfacePattern != "" {
		if t.Pattern, err = regexp.Compile(t.InterfacePattern); err != nil {
			return "interfacePattern", fmt.Errorf("must be a regular expression: %w", err)
		}
	}
	if errs := metavalidation.ValidateLabels(t.Labels, field.NewPath("labels")); len(errs) > 0 {
		return "labels", fmt.Errorf("has %q: %s", errs[0].BadValue, errs[0].Detail)
	}
	if errs := apivalidation.ValidateAnnotations(t.Annotations, field.NewPath("annotations")); len(errs) > 0 {
		return "annotations", fmt.Errorf("has %q: %s", errs[0].BadValue, errs[0].Detail)
	}
	return "", nil
}

package convert

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// This file converts Felix's environment variables to fields of a FelixConfiguration. The syntax is that of
// felix/config/env_var_loader.go and param_types.go.

// renamed maps Felix's parameters, in lower case, to the fields that have another name.
var renamed = map[string]string{
	"ipinipenabled": "ipipEnabled", "ipinipmtu": "ipipMTU", "externalnodescidrlist": "externalNodesList",
	"wireguardpersistentkeepalive": "wireguardKeepAlive",
}

// processParameters are prefixes of the parameters that concern only Felix's own process or a feature that is
// configured elsewhere. They are skipped without a note.
var processParameters = []string{"health", "typha", "logseverityfile", "logseveritysys", "logfilepath", "usagereporting", "felixhostname", "datastoretype"}

// installerDefaults are the values, in lower case, that Kubespray and kOps give to unsupported parameters. They change
// nothing outside Felix's process while eBPF is off, so they get no note.
var installerDefaults = map[string]string{
	"awssrcdstcheck": "donothing", "bpfexternalservicemode": "tunnel", "bpfkubeproxyiptablescleanupenabled": "false", "bpfloglevel": "off",
	"ignorelooserpf": "false", "iptableslocktimeoutsecs": "10", "kubenodeportranges": "30000:32767",
}

// enumValues are the values of the supported fields as the API spells them. Felix accepts them in any case.
var enumValues = []string{
	"Accept", "Drop", "Return", "Enabled", "Disabled", "Auto", "All", "Any", "Legacy", "NFT", "IPPoolsOnly", "IPPoolsAndHostIPs",
	"Insert", "Append", "Reject", "Trace", "Debug", "Info", "Warning", "Error", "Fatal",
}

// keptFields have an effect although an agent reports their value. The other entries of featureDetectOverride apply, and
// the other fields keep the metrics listener closed.
var keptFields = []string{"featureDetectOverride", "prometheusMetricsCertFile", "prometheusMetricsKeyFile", "prometheusMetricsPort"}

// felixOverrides returns the fields that env sets, and a note for each variable that is not applied. A nil value
// selects the field's default.
func felixOverrides(env map[string]string) (fields map[string]any, notes []string) {
	fields = map[string]any{}
	known := jsonFields(reflect.TypeFor[v3.FelixConfigurationSpec]())
	names := maps.Clone(renamed)
	for name := range known {
		names[strings.ToLower(name)] = name
	}
	for _, variable := range slices.Sorted(maps.Keys(env)) {
		text := env[variable]
		parameter, ok := strings.CutPrefix(strings.ToLower(variable), "felix_")
		if !ok || text == "" || slices.ContainsFunc(processParameters, func(p string) bool { return strings.HasPrefix(parameter, p) }) {
			continue
		}
		name := names[parameter]
		if strings.EqualFold(text, installerDefaults[parameter]) {
			if name != "" {
				fields[name] = nil // the variable still overrides the FelixConfigurations
			}
			continue
		}
		if name == "" {
			notes = append(notes, fmt.Sprintf("%s=%s of calico-node has no equivalent, and is ignored", variable, text))
			continue
		}
		value, err := parseParameter(text, known[name])
		ignored := ""
		if err == nil && value != nil {
			ignored, err = checkField(name, value)
		}
		switch {
		case err != nil:
			fields[name] = nil // Felix also uses the default, and not the value of a FelixConfiguration
			notes = append(notes, fmt.Sprintf("%s=%s of calico-node is ignored: %s %v", variable, text, name, err))
		case ignored != "" && !slices.Contains(keptFields, name):
			fields[name] = nil
			notes = append(notes, fmt.Sprintf("%s=%s of calico-node is ignored: %s %s", variable, text, name, ignored))
		default:
			fields[name] = value
		}
	}
	return fields, notes
}

// checkField validates one field as an agent does. ignored is the reason why a valid value has no effect.
func checkField(name string, value any) (ignored string, err error) {
	f := &v3.FelixConfiguration{Name: defaultName}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(map[string]any{name: value}, &f.Spec); err != nil {
		return "", fmt.Errorf("cannot have this value: %w", err)
	}
	for _, p := range watch.Check(f, watch.Options{Policy: true}).Problems {
		if !p.Ignored {
			return "", errors.New(p.Message)
		}
		ignored = p.Message
	}
	return ignored, nil
}

// parseParameter converts a variable's text to the JSON value of a field of type t.
func parseParameter(text string, t reflect.Type) (any, error) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if strings.EqualFold(text, "none") {
		if t.Kind() == reflect.Slice {
			return []any{}, nil
		}
		return nil, nil
	}
	switch t {
	case reflect.TypeFor[bool]():
		return parseBool(text)
	case reflect.TypeFor[int](), reflect.TypeFor[uint32]():
		n, err := strconv.ParseInt(text, 0, 64)
		if err != nil {
			return nil, errors.New("must be an integer")
		}
		return n, nil
	case reflect.TypeFor[metav1.Duration]():
		seconds, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, errors.New("must be a number of seconds")
		}
		return time.Duration(seconds * float64(time.Second)).String(), nil
	case reflect.TypeFor[[]string]():
		var out []any
		for _, item := range splitList(text) {
			out = append(out, item)
		}
		return out, nil
	case reflect.TypeFor[[]v3.ProtoPort]():
		return parsePorts(text)
	case reflect.TypeFor[v3.Port]():
		if n, err := strconv.ParseInt(text, 10, 32); err == nil {
			return n, nil
		}
		return text, nil
	case reflect.TypeFor[string]():
		if i := slices.IndexFunc(enumValues, func(v string) bool { return strings.EqualFold(v, text) }); i >= 0 {
			return enumValues[i], nil
		}
		return text, nil
	}
	return nil, errors.New("is not supported yet")
}

func parseBool(text string) (any, error) {
	switch strings.ToLower(text) {
	case "true", "1", "yes", "y", "t":
		return true, nil
	case "false", "0", "no", "n", "f":
		return false, nil
	}
	return nil, errors.New("must be true or false")
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

// parsePorts reads a list of PORT, PROTOCOL:PORT and PROTOCOL:NET:PORT. An IPv6 network is in brackets.
func parsePorts(text string) (any, error) {
	out := []any{}
	for _, item := range splitList(text) {
		entry := map[string]any{"protocol": "tcp"}
		port := item
		if protocol, rest, ok := strings.Cut(item, ":"); ok {
			entry["protocol"], port = strings.ToLower(protocol), rest
		}
		if i := strings.LastIndexByte(port, ':'); i >= 0 {
			entry["net"], port = strings.Trim(port[:i], "[]"), port[i+1:]
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, fmt.Errorf("has %q; must be PORT, PROTOCOL:PORT or PROTOCOL:NET:PORT", item)
		}
		entry["port"] = int64(n)
		out = append(out, entry)
	}
	return out, nil
}

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// printManifests writes the objects as they were read, and the converted ones, as one YAML stream.
func printManifests(w io.Writer, c checked) error {
	read := map[model.Object]map[string]any{}
	for _, o := range c.InForce {
		read[o.Object] = o.Content
	}
	for _, converted := range c.Converted {
		if err := printEquivalent(w, converted, read); err != nil {
			return err
		}
	}
	for _, o := range c.InForce {
		switch content, remains := read[o.Object]; {
		case !remains:
		case content == nil:
			fmt.Fprintf(w, "# %s: %s is not shown\n", o.Source, o.Object)
		case isPolicyCopy(o.Object):
			fmt.Fprintf(w, "# %s: %s is omitted: it is Calico's copy of a Kubernetes policy\n", o.Source, o.Object)
		default:
			if err := printDocument(w, o.Source, content); err != nil {
				return err
			}
		}
	}
	return nil
}

// printEquivalent writes the objects of a conversion as YAML, and its settings as comments. An object
// that is also in read is merged with it and removed from there, so that applying the output loses no field.
func printEquivalent(w io.Writer, c file.Converted, read map[model.Object]map[string]any) error {
	fmt.Fprintf(w, "# Equivalent of %s (%s)\n", c.Object, c.Source)
	for _, s := range c.Settings {
		if s.Flag != "" {
			fmt.Fprintf(w, "#   causeway %s %s\n", s.Command, shellWord(s.Flag))
		}
	}
	values, err := yaml.Marshal(c.HelmValues())
	if err != nil {
		return err
	}
	if len(c.Settings) > 0 {
		fmt.Fprintln(w, "# As Helm values:")
		for line := range strings.Lines(string(values)) {
			fmt.Fprint(w, "#   ", line)
		}
	}
	for _, command := range c.Commands {
		fmt.Fprintf(w, "# Also run this command. It replaces the existing values of these fields:\n#   %s\n", command)
	}
	for _, o := range c.Objects {
		var object map[string]any
		data, err := json.Marshal(o)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(data, &object); err != nil {
			return err
		}
		source, key := c.Object.String(), model.Object{Kind: fmt.Sprint(object["kind"]), Name: o.GetName()}
		if c.Complete {
			delete(read, key)
		}
		if existing, ok := read[key]; ok {
			spec := map[string]any{}
			for _, from := range []map[string]any{existing, object} {
				fields, _ := from["spec"].(map[string]any)
				maps.Copy(spec, fields)
			}
			object["metadata"], object["spec"] = existing["metadata"], spec
			source += ", merged into " + key.String()
			delete(read, key)
		}
		if err := printDocument(w, source, object); err != nil {
			return err
		}
	}
	return nil
}

// isPolicyCopy reports whether calicoctl lists the object only to show a policy of Kubernetes (libcalico-go/lib/names).
// An applied copy would still allow traffic after the original is deleted.
func isPolicyCopy(o model.Object) bool {
	return o.Kind == string(model.PolicyNamespaced) && strings.HasPrefix(o.Name, "knp.default.")
}

// printDocument omits the metadata that identifies an object in its former datastore, because the API server would reject it.
func printDocument(w io.Writer, source string, object map[string]any) error {
	if metadata, ok := object["metadata"].(map[string]any); ok {
		object, metadata = maps.Clone(object), maps.Clone(metadata)
		for _, field := range []string{"uid", "resourceVersion", "generation", "managedFields"} {
			delete(metadata, field)
		}
		object["metadata"] = metadata
	}
	text, err := yaml.Marshal(object)
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	_, err = fmt.Fprintf(w, "---\n# %s\n%s", source, text)
	return err
}

// shellWord quotes s if a shell would change it.
func shellWord(s string) string {
	if strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=.,:/") == "" {
		return s
	}
	return "'" + strings.NewReplacer("'", `'\''`, "\n", " ").Replace(s) + "'"
}

package file

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// keyFolder holds the public WireGuard keys, in one file for each node. It exists only after a node has published a key.
const keyFolder = ipamFolder + "/wireguard/"

// portFolder holds the claims of egress source ports in the same way.
const portFolder = ipamFolder + "/egress/"

const keysAPIVersion = "causeway-net.github.io/v1"

// PublishKeys writes a node's public WireGuard keys to the datastore in dir. Without keys it removes the node's file.
func PublishKeys(dir, node string, ends [2]model.WireGuardEnd) error {
	return publish(filepath.Join(dir, keyFolder), watch.KindWireGuardKeys, node, watch.WireGuardAnnotations(ends))
}

// PublishEgressPorts writes a node's claim of source ports to the datastore in dir. The empty claim removes its file.
func PublishEgressPorts(dir, node, claim string) error {
	return publish(filepath.Join(dir, portFolder), watch.KindEgressPorts, node, map[string]string{watch.AnnotationEgressPorts: claim})
}

// publish writes an object that has only annotations.
func publish(folder, kind, node string, annotations map[string]string) error {
	path := filepath.Join(folder, node+".yaml")
	maps.DeleteFunc(annotations, func(_, value string) bool { return value == "" })
	if len(annotations) == 0 {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	text, err := yaml.Marshal(metav1.PartialObjectMetadata{
		APIVersion: keysAPIVersion, Kind: kind,
		Name: node, Annotations: annotations,
	})
	if err != nil {
		return err
	}
	if old, err := os.ReadFile(path); err == nil && string(old) == string(text) {
		return nil
	}
	// The parent is not created, because its absence means that the datastore is not mounted.
	if err := os.Mkdir(filepath.Dir(path), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return rundir.Save(path, text)
}

package file

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/rundir"
	"github.com/causeway-net/causeway/internal/watch"
)

// keyFolder holds the public WireGuard keys, in one file for each node. It exists only after a node has published a key.
const keyFolder = ipamFolder + "/wireguard/"

const keysAPIVersion = "causeway-net.github.io/v1"

// PublishKeys writes a node's public WireGuard keys to the datastore in dir. Without keys it removes the node's file.
func PublishKeys(dir, node string, ends [2]model.WireGuardEnd) error {
	path := filepath.Join(dir, keyFolder, node+".yaml")
	annotations := watch.WireGuardAnnotations(ends)
	maps.DeleteFunc(annotations, func(_, value string) bool { return value == "" })
	if len(annotations) == 0 {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	text, err := yaml.Marshal(watch.WireGuardKeys{
		TypeMeta:   metav1.TypeMeta{APIVersion: keysAPIVersion, Kind: watch.KindWireGuardKeys},
		ObjectMeta: metav1.ObjectMeta{Name: node, Annotations: annotations},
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

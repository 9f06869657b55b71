package campaign

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// datastore is a directory of manifests or a Kubernetes API server.
type datastore interface {
	// apply creates or replaces an object. With a pause, a file is truncated first and written after the pause.
	apply(ctx context.Context, o object, pause time.Duration) error
	remove(ctx context.Context, o object) error
	// outage makes the datastore unavailable to the agents for d. variant selects the kind of outage.
	outage(ctx context.Context, d time.Duration, variant int) error
	blocks(ctx context.Context) ([]v3.IPAMBlock, error)
}

// directory is a directory of manifests that all nodes share.
type directory struct {
	path string

	mu   sync.RWMutex // held for writing while the directory moves
	away bool
}

func (d *directory) file(o object) string {
	return filepath.Join(d.current(), strings.ToLower(o.kind)+"-"+o.name+".yaml")
}

func (d *directory) current() string { return d.path + choose(d.away, ".away", "") }

func (d *directory) apply(ctx context.Context, o object, pause time.Duration) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if pause == 0 {
		temporary := filepath.Join(filepath.Dir(d.path), o.kind+o.name)
		if err := os.WriteFile(temporary, []byte(o.yaml()), 0o644); err != nil {
			return err
		}
		return os.Rename(temporary, d.file(o))
	}
	f, err := os.Create(d.file(o))
	if err != nil {
		return err
	}
	sleep(ctx, pause)
	_, err = f.WriteString(o.yaml())
	return errors.Join(err, f.Close())
}

func (d *directory) remove(_ context.Context, o object) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return os.Remove(d.file(o))
}

func (d *directory) outage(ctx context.Context, length time.Duration, _ int) error {
	if err := d.move(); err != nil {
		return err
	}
	sleep(ctx, length)
	return d.move()
}

// move takes the directory away or brings it back, as an unmount and a mount do.
func (d *directory) move() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	from := d.current()
	d.away = !d.away
	// os.Rename refuses a target that is a directory. That reveals an agent that created the missing directory.
	return os.Rename(from, d.current())
}

func (d *directory) blocks(context.Context) ([]v3.IPAMBlock, error) {
	files, err := filepath.Glob(filepath.Join(d.path, "ipam", "blocks", "*.yaml"))
	if err != nil {
		return nil, err
	}
	var out []v3.IPAMBlock
	for _, file := range files {
		text, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the block was released
		}
		var block v3.IPAMBlock
		if err = errors.Join(err, yaml.Unmarshal(text, &block)); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		out = append(out, block)
	}
	return out, nil
}

// writeNodes writes the Node documents.
func (d *directory) writeNodes() error {
	var text strings.Builder
	for _, i := range nodeNumbers {
		fmt.Fprintf(&text, "---\n%s\n", nodeYAML(i))
	}
	return os.WriteFile(filepath.Join(d.path, "nodes.yaml"), []byte(text.String()), 0o644)
}

func nodeYAML(number int) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Node, metadata: {name: n%[1]d, labels: {kubernetes.io/hostname: n%[1]d}, annotations: {
  projectcalico.org/ASNumber: "6501%[1]d", projectcalico.org/IPv4Address: 10.0.0.1%[1]d/32, projectcalico.org/IPv6Address: "fd00::1%[1]d/128"}},
  status: {addresses: [{type: InternalIP, address: 10.0.0.1%[1]d}, {type: InternalIP, address: "fd00::1%[1]d"}]}}`, number)
}

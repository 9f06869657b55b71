package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/causeway-net/causeway/ipam"
	ipammanifest "github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/lab"
)

// causeway is the real agent with real pods. It keeps running while the sets have the same layout, so a route that an
// earlier set left behind fails the comparison too.
type causeway struct {
	*fabric
	layout string
}

func (c *causeway) stop() error {
	if c.fabric == nil {
		return nil
	}
	f := c.fabric
	*c = causeway{}
	return f.down()
}

func (c *causeway) write(file string, objects ...object) error {
	path := filepath.Join(c.lab.Shared("manifests"), file)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	hidden := filepath.Join(filepath.Dir(path), ".new")
	return errors.Join(os.WriteFile(hidden, []byte(manifest(objects)), 0o644), os.Rename(hidden, path))
}

// start runs a new agent. Its pools are enabled at first, so that the pods get their addresses.
func (c *causeway) start(ctx context.Context, layout *set) (err error) {
	if c.fabric, err = newFabric(ctx); err != nil {
		return err
	}
	err = c.write("objects.yaml", layout.objects(causewayAPI)...)
	for p, cidr := range layout.blocks() {
		owner := "node"
		if p.Borrowed {
			owner = lender
		}
		block := ipammanifest.ToV3(ipam.NewBlock(cidr, owner, time.Now()), 1)
		err = errors.Join(err, c.write("ipam/blocks/"+block.Name+".yaml", convert[object](block)))
	}
	if err := errors.Join(err, c.node.Start(ctx), c.node.AwaitCNI(ctx)); err != nil {
		return err
	}
	for p := range layout.blocks() {
		if _, err := c.node.AddPod(ctx, c.lab.Name+"-"+dashed(hostRoute(p.Addr)), lab.PodOptions{Args: [][2]string{{"IP", p.Addr.String()}}}); err != nil {
			return err
		}
	}
	if err := c.connect(ctx, layout); err != nil {
		return err
	}
	c.layout = toJSON(layout)
	return nil
}

// errDiffers means that the neighbours' routes differ in a way that is not listed.
var errDiffers = errors.New("the routes differ")

// compare applies a set with Calico's meaning, and waits until the neighbours have exactly the expected routes.
func (c *causeway) compare(ctx context.Context, f *facts) error {
	s, _ := translate(f)
	x := expect(f, "")
	return c.await(ctx, s, func(got view) error { return x.check(f, got) })
}

// await applies a set, and waits until check accepts the neighbours' routes and these receive no more UPDATEs.
func (c *causeway) await(ctx context.Context, s *set, check func(view) error) error {
	if c.layout != toJSON(s.layout()) {
		if err := errors.Join(c.stop(), c.start(ctx, s.layout())); err != nil {
			return err
		}
	}
	if err := errors.Join(c.write("objects.yaml", s.objects(causewayAPI)...), c.advertise(s)); err != nil {
		return err
	}
	checked := -1
	var verdict error
	return settle(ctx, 12, func() (string, error) {
		got, updates, err := c.read()
		if updates != checked {
			checked = updates
			verdict = check(got)
		}
		return fmt.Sprint(updates), cmp.Or(err, verdict)
	})
}

// log returns the end of the agent's log.
func (c *causeway) log() string {
	if c.fabric == nil {
		return ""
	}
	data, _ := os.ReadFile(c.node.Daemon("agent").LogPath())
	return string(data[max(0, len(data)-3000):])
}

func splitKey(key string) (name string, prefix netip.Prefix) {
	name, text, _ := strings.Cut(key, " ")
	return name, netip.MustParsePrefix(text)
}

package install

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/internal/calico/hostlocal"
)

// TakeoverFile is the network configuration of a node that was taken over from Calico. It sorts before names that begin
// with 00.
const TakeoverFile = "0-causeway-takeover.conflist"

const (
	calicoPlugin     = "calico"
	calicoIPAMPlugin = "calico-ipam"
	calicoKubeconfig = "calico-kubeconfig"
)

// Calico moves a host's CNI requests between Calico's plugin and Causeway's. Every method can be repeated after a crash.
type Calico struct {
	ConfDir, BinDir string
	Socket          string // the agent's CNI socket
	MultusFile      string // the name of Calico's list if the cluster runs Multus; optional
}

func (c Calico) calicoLists() []*conflist { return listsWith(c.ConfDir, calicoPlugin) }

// convert replaces Calico's plugin in l with Causeway's. The name, the CNI version and the chained plugins stay, so
// that DEL finds the IPAM handles and host port rules of older pods.
func (c Calico) convert(l *conflist) []byte {
	i := l.index(calicoPlugin)
	ours := pick(l.plugins[i], "mtu", "num_queues", "dns", "capabilities", "args")
	for section, keys := range map[string][]string{
		"ipam":               {"type", "assign_ipv4", "assign_ipv6", "ipv4_pools", "ipv6_pools", "subnet", "ranges"},
		"container_settings": {"allow_ip_forwarding"},
		"feature_control":    {"ip_addrs_no_ipam"},
	} {
		if kept := pick(object(l.plugins[i][section]), keys...); len(kept) > 0 {
			ours[section] = encode(kept)
		}
	}
	ours["type"] = encode(Plugin)
	if c.Socket != "" && c.Socket != wire.DefaultSocket {
		ours["socket"] = encode(c.Socket)
	}
	l.plugins[i] = ours
	l.keys["disableGC"] = encode(true)
	return l.bytes()
}

func (c Calico) plugin() string { return filepath.Join(c.BinDir, calicoPlugin) }

// diverted reports whether Calico's plugin is a link to Causeway's.
func (c Calico) diverted() bool {
	target, err := os.Readlink(c.plugin())
	return err == nil && target == Plugin
}

// Check returns why Divert cannot work, or nil. It changes nothing.
func (c Calico) Check() error {
	if _, err := os.Stat(filepath.Join(c.BinDir, Plugin)); err != nil {
		return fmt.Errorf("%w; the init container must install the plugin in the directory of --takeover-cni-bin-dir", err)
	}
	if _, err := os.Stat(c.plugin()); err != nil {
		return fmt.Errorf("%w; mount Calico's CNI plugin directory there", err)
	}
	for _, dir := range []string{c.BinDir, c.ConfDir} {
		if errors.Is(unix.Access(dir, unix.W_OK), unix.EROFS) {
			return fmt.Errorf("%s is read-only; mount it writable", dir)
		}
	}
	if c.original() == nil {
		return fmt.Errorf("no network configuration in %s uses Calico's plugin; mount Calico's CNI configuration directory there", c.ConfDir)
	}
	return c.checkMultus()
}

// Divert sends all new CNI requests to Causeway's plugin. It replaces Calico's binary as well, because a runtime may use
// the configuration that it cached at ADD. Calico's installer renames its binary into place, so it replaces the link
// and not the link's target.
func (c Calico) Divert() error {
	if _, err := os.Stat(filepath.Join(c.BinDir, Plugin)); err != nil {
		return err
	}
	if err := remove(filepath.Join(c.BinDir, wire.DelegateFile)); err != nil {
		return err
	}
	if exists(c.plugin()) && !c.diverted() {
		if err := keepAside(c.plugin()); err != nil {
			return err
		}
	}
	if exists(c.plugin()+aside) && !c.diverted() {
		next := filepath.Join(c.BinDir, ".calico.new")
		if err := errors.Join(remove(next), os.Symlink(Plugin, next)); err != nil {
			return err
		}
		if err := os.Rename(next, c.plugin()); err != nil {
			return err
		}
	}
	if _, err := c.removeCopy(); err != nil { // of a revert that was abandoned
		return err
	}
	path, lists := filepath.Join(c.ConfDir, TakeoverFile), c.calicoLists()
	if l, err := readConflist(path); err == nil && l.index(Plugin) >= 0 && !exists(path+aside) {
		return nil // another installer, such as that of a service mesh, may have added its plugin
	}
	switch {
	case len(inherited(c.ConfDir)) > 0 || len(lists) > 0 && (lists[0].path == path || c.hasMultus() || len(lists[0].chained()) > 0):
		return c.inherit(lists)
	case len(lists) == 0 && c.hasMultus():
		return c.provideForMultus()
	case len(lists) == 0: // a new node
		return writeFile(path, Content(c.Socket), 0o644)
	}
	lists[0].path = path // selects the format
	return writeFile(path, c.convert(lists[0]), 0o644)
}

// Running reports whether a process executes one of Calico's plugins. The kernel refuses to open a running executable
// for writing. An open file blocks execution in turn, so calico-ipam is tested only after its caller has ended.
func (c Calico) Running() bool {
	for _, name := range []string{calicoPlugin + aside, calicoIPAMPlugin} {
		f, err := os.OpenFile(filepath.Join(c.BinDir, name), os.O_WRONLY|unix.O_NOFOLLOW, 0)
		if errors.Is(err, unix.ETXTBSY) {
			return true
		}
		if err == nil {
			f.Close()
		}
	}
	return false
}

// Restore reverses Divert. From then on Causeway's plugin passes requests to Calico's while no agent listens.
func (c Calico) Restore() error {
	if c.diverted() || !exists(c.plugin()) {
		if err := os.Rename(c.plugin()+aside, c.plugin()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// The backup is left only if Calico's installer was faster.
	if err := errors.Join(remove(c.plugin()+aside), c.restoreLists()); err != nil {
		return err
	}
	return c.writeDelegate()
}

// writeDelegate saves the section with which Causeway's plugin calls Calico's.
func (c Calico) writeDelegate() error {
	lists := c.calicoLists()
	if len(lists) == 0 {
		return nil
	}
	return writeFile(filepath.Join(c.BinDir, wire.DelegateFile), encode(lists[0].plugins[lists[0].index(calicoPlugin)]), 0o600)
}

// Retire disables Calico's network configurations, and removes its credentials and the backup of its plugin. The link
// in the plugin's place stays for runtimes that cached Calico's configuration.
func (c Calico) Retire() error {
	errs := []error{remove(filepath.Join(c.ConfDir, calicoKubeconfig))}
	for _, l := range c.calicoLists() {
		errs = append(errs, os.Rename(l.path, l.path+aside))
	}
	if c.BinDir != "" {
		errs = append(errs, remove(c.plugin()+aside))
	}
	return errors.Join(errs...)
}

// Normalize replaces TakeoverFile with File. It keeps TakeoverFile if File would change the behaviour of pods, and
// returns the reason. The standard plugins must support File's CNI versions: see Place.
func (c Calico) Normalize() (keptFor string, err error) {
	l, err := readConflist(filepath.Join(c.ConfDir, TakeoverFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if keptFor = l.special(); keptFor != "" {
		return keptFor, nil
	}
	if _, err := (&Conflist{dir: c.ConfDir, content: Content(c.Socket)}).write(); err != nil {
		return "", err
	}
	return "", os.Remove(l.path)
}

// special names a setting that File lacks. The MTU and IP forwarding do not count, because the takeover moves them to the
// FelixConfiguration and to a flag.
func (l *conflist) special() string {
	if name := text(l.keys["name"]); name != Network {
		return "the network name " + name
	}
	for _, p := range l.plugins {
		plugin, ipam := text(p["type"]), object(p["ipam"])
		switch {
		case !slices.Contains(Programs, plugin):
			return "the chained plugin " + plugin
		case !isUnset(ipam["ipv4_pools"]) || !isUnset(ipam["ipv6_pools"]) || text(ipam["assign_ipv4"]) == "false" || onlyIPv6PodCIDR(p["ipam"]):
			return "the section ipam"
		case !isUnset(object(p["feature_control"])["ip_addrs_no_ipam"]):
			return "ip_addrs_no_ipam"
		case !isUnset(p["num_queues"]) && string(p["num_queues"]) != "1":
			return "num_queues"
		}
	}
	return ""
}

// onlyIPv6PodCIDR reports whether a section "ipam" of host-local assigns no IPv4 address.
func onlyIPv6PodCIDR(section json.RawMessage) bool {
	var c hostlocal.Config
	if json.Unmarshal(section, &c) != nil {
		return false
	}
	v4, v6, _ := c.Families() // another type has neither
	return v6 && !v4
}

func isUnset(raw json.RawMessage) bool {
	return slices.Contains([]string{"", "null", "false", "0", "[]"}, string(raw))
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

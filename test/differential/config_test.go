package differential

import (
	"bytes"
	"embed"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"text/template"
)

//go:embed testdata
var testdata embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{
	"families":         func() []family { return families },
	"serviceAddresses": serviceAddresses,
	"difference":       configFor,
	"sides":            func() []string { return sideNames },
}).ParseFS(testdata, "testdata/*.tmpl"))

// render writes a template to a file, atomically.
func render(path, name string, data any) error {
	var text bytes.Buffer
	if err := templates.ExecuteTemplate(&text, name+".tmpl", data); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", text.Bytes(), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// nodeConfig is the input of the templates for both nodes.
type nodeConfig struct {
	topology
	Ready   map[netip.Prefix]bool // by Service address
	Markers []netip.Prefix
}

// Networks are the prefixes that the node originates.
func (c nodeConfig) Networks() (out []netip.Prefix) {
	for _, f := range families {
		out = append(out, f.ServiceRange)
	}
	for _, address := range serviceAddresses() {
		if c.Ready[address] {
			out = append(out, address)
		}
	}
	return append(out, c.Markers...)
}

// peerConfig is the input of the template for a peer.
type peerConfig struct {
	peer
	Tables []staticTable
}

// staticTable is a static protocol of BIRD, which has one path per prefix.
type staticTable struct {
	Family  family
	ID      int
	NextHop string // for ADD-PATH; empty: the peer itself
	Routes  []staticRoute
}

type staticRoute struct {
	Prefix netip.Prefix
	attributes
}

func (s state) peerConfig(p peer, markers []netip.Prefix) peerConfig {
	config := peerConfig{peer: p}
	for _, f := range families {
		for id := range p.paths() {
			table := staticTable{Family: f, ID: id}
			if p.Reflector {
				table.NextHop = f.onLink(p.N, 2+id)
			}
			for _, prefix := range peerPrefixes() {
				if a, ok := s.paths[pathKey{p.N, prefix, id}]; ok && f.Has(prefix) {
					a.Path = p.prependOrder(a.Path)
					table.Routes = append(table.Routes, staticRoute{prefix, a})
				}
			}
			for _, prefix := range markers {
				if id == 0 && f.Has(prefix) {
					table.Routes = append(table.Routes, staticRoute{Prefix: prefix})
				}
			}
			config.Tables = append(config.Tables, table)
		}
	}
	return config
}

// prependOrder reverses an AS path. It also applies as-override, which BIRD 2.0 has no option for.
func (p peer) prependOrder(path []uint32) (out []uint32) {
	for _, as := range slices.Backward(path) {
		if p.ASOverride && as == nodeAS {
			as = p.AS
		}
		out = append(out, as)
	}
	return out
}

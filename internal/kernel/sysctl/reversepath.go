package sysctl

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// ReversePathLinks returns the links to which rp_filter applies, without those of pods. The result can include "all" and
// "default".
func (d Dir) ReversePathLinks() (out []string, err error) {
	links, err := os.ReadDir(filepath.Join(d.root(), "net/ipv4/conf"))
	if err != nil {
		return nil, fmt.Errorf("list the sysctls of links: %w", err)
	}
	filters := func(link string) bool {
		mode := d.Read("net/ipv4/conf/" + link + "/rp_filter")
		return mode == "1" || mode == "2"
	}
	everywhere := filters("all")
	for _, l := range links {
		if !strings.HasPrefix(l.Name(), model.WorkloadPrefix) && (everywhere || filters(l.Name())) {
			out = append(out, l.Name())
		}
	}
	return out, nil
}

// StrictReversePath reports whether a link has a strict rp_filter. The kernel uses the higher of the link's value and
// that of "all".
func (d Dir) StrictReversePath(link string) bool {
	return max(d.Read("net/ipv4/conf/all/rp_filter"), d.Read("net/ipv4/conf/"+link+"/rp_filter")) == "1"
}

// SetValidMark sets src_valid_mark of a link or of "all", so that the reverse path check uses the packet's mark. A
// deleted link is no error.
func (d Dir) SetValidMark(link string) error {
	if err := d.Set("net/ipv4/conf/"+link+"/src_valid_mark", "1"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

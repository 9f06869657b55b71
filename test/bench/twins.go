package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
)

// The names of the second lab as a side.
const (
	equalLab   = "an equal lab"
	otherBuild = "the other build"
)

// twins are two labs of one topology. The second is the control of a measurement, or runs the build of --against.
type twins [2]*fabric.Fabric

func (b *bench) twinName() string {
	if b.otherBinDir != "" {
		return otherBuild
	}
	return equalLab
}

// setOtherBuild makes the second lab run the programs in dir, unless dir is empty.
func (b *bench) setOtherBuild(dir string, parts []string, update bool) (err error) {
	if dir == "" {
		return nil
	}
	if update {
		return errors.New("the page does not show another build; omit --update")
	}
	for _, name := range parts {
		if !slices.Contains([]string{"encap", "wireguard", "egress"}, name) {
			return errors.New("needs --only with some of encap, wireguard and egress")
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "causeway")); err != nil {
		return fmt.Errorf("%w; run `make build plugins` in the other source tree", err)
	}
	b.otherBinDir, err = filepath.Abs(dir)
	return err
}

// withTwins builds both labs, calls f, and removes them.
func (b *bench) withTwins(ctx context.Context, topology, name string, f func(twins) error) error {
	first, err := b.up(ctx, topology, name)
	if err != nil {
		return err
	}
	defer b.down(ctx, first)
	second, err := b.up(ctx, topology, name+"2", func(o *lab.Options) {
		if b.otherBinDir != "" {
			o.BinDir = b.otherBinDir
		}
	})
	if err != nil {
		return err
	}
	defer b.down(ctx, second)
	return f(twins{{Lab: first}, {Lab: second}})
}

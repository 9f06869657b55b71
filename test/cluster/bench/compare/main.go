// Command compare measures Causeway and Calico in turn on the test cluster. docs/reference/comparison.md describes the method.
// It needs root, the results of `make kubernetes-nodes image plugins`, and Calico's programs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/bench/revision"
	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/bench/driver"
	"github.com/causeway-net/causeway/test/cluster/bench/results"
	"github.com/causeway-net/causeway/test/cluster/calico"
)

type options struct {
	uplinkPairs     int
	pairs           int
	rest            time.Duration
	only, dir, docs string
	resume          bool
}

func main() {
	cluster.Reexec()
	driver.Reexec()
	var o options
	flag.IntVar(&o.pairs, "pairs", 3, "number of rounds of each product")
	flag.IntVar(&o.uplinkPairs, "uplink-pairs", 1, "number of pairs with the part uplink, which waits minutes for protocol timers")
	flag.DurationVar(&o.rest, "rest", time.Minute, "length of the measurement at rest")
	flag.StringVar(&o.only, "only", "", "measure only these `parts`, and do not write the document: "+strings.Join(partNames(), ","))
	flag.StringVar(&o.dir, "dir", ".cache/bench-calico", "`directory` for samples.json, and for the logs of a failed round")
	flag.StringVar(&o.docs, "docs", comparisonPage, "`file` whose table is replaced after each pair; empty for none. The default also updates README.md")
	flag.BoolVar(&o.resume, "resume", false, "keep the rounds in samples.json, and run the missing ones")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, unix.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// parts returns the names of the parts that a pair measures.
func (o options) parts(pair int) []string {
	names := partNames()
	if o.only != "" {
		names = strings.Split(o.only, ",")
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "uplink" && pair >= o.uplinkPairs })
}

func (o options) check() error {
	if o.pairs < 1 || o.uplinkPairs < 1 || o.rest < time.Second || flag.NArg() > 0 {
		return errors.New("want -pairs and -uplink-pairs of at least 1, -rest of at least 1s, and no arguments")
	}
	for _, name := range o.parts(0) {
		if !slices.Contains(partNames(), name) {
			return fmt.Errorf("-only %q: choose from %s", name, strings.Join(partNames(), ","))
		}
	}
	return nil
}

func run(ctx context.Context, o options) error {
	if err := o.check(); err != nil {
		return err
	}
	release, err := calico.OpenTypha()
	if err != nil {
		return err
	}
	version, err := release.Version()
	if err != nil {
		return err
	}
	all := &samples{Commit: revision.Describe(), Rounds: map[string][]*figures{},
		Setup: setup{Calico: version, Machine: results.Machine(filepath.Dir(cluster.DefaultDir)), Rest: o.rest, Only: o.only}}
	file := filepath.Join(o.dir, "samples.json")
	if o.resume {
		if err := all.resume(file); err != nil {
			return err
		}
	}
	defer func() { fmt.Print(all.breakdown(), all.table()) }()
	products := []product{causewayProduct(), calicoProduct(release)}
	for pair := range o.pairs {
		for _, p := range products {
			if len(all.Rounds[p.name]) > pair {
				continue
			}
			f, err := runRound(ctx, p, o, pair)
			if err != nil {
				return fmt.Errorf("%s, pair %d: %w; -resume keeps the finished rounds", p.name, pair+1, err)
			}
			all.Rounds[p.name] = append(all.Rounds[p.name], f)
			if err := all.save(file); err != nil {
				return err
			}
		}
		if o.only == "" && o.docs != "" {
			if err := publish(o.docs, all.table()); err != nil {
				return err
			}
		}
		slices.Reverse(products)
	}
	return nil
}

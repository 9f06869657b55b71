package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
)

// Rules returns the parts with the host's packet filter rules, in the directory dir. The agent can use
// another iptables backend than the one that iptables-save points to, so both are read.
func Rules(dir string) []Part {
	parts := []Part{{Name: dir + "/nftables.txt", Read: nftables}}
	for _, family := range []string{"iptables", "ip6tables"} {
		save := family + "-nft-save"
		if !installed(save) {
			save = family + "-save"
		}
		parts = append(parts, Command(dir+"/"+family+".txt", save, "-c"))
		if legacy := family + "-legacy-save"; installed(legacy) { // it loads no kernel module
			parts = append(parts, Command(dir+"/"+family+"-legacy.txt", legacy, "-c"))
		}
	}
	return parts
}

func installed(binary string) bool {
	_, err := exec.LookPath(binary)
	return err == nil
}

// nftables writes the ruleset. nft 1.0.6 crashes on a set that nft 1.1.2 or newer created, so after a failure
// each table is listed separately.
func nftables(ctx context.Context, w io.Writer) error {
	nft := func(args ...string) error { return Command("", append([]string{"nft"}, args...)...).Read(ctx, w) }
	failure := nft("list", "ruleset")
	if failure == nil {
		return nil
	}
	tables, err := exec.CommandContext(ctx, "nft", "list", "tables").Output()
	if err != nil {
		return failure
	}
	fmt.Fprintln(w, "\n# The ruleset could not be listed at once. Table by table:")
	for table := range strings.Lines(string(tables)) { // "table FAMILY NAME"
		if words := strings.Fields(table); len(words) == 3 && words[0] == "table" {
			failure = errors.Join(failure, nft("list", "table", words[1], words[2]))
		}
	}
	return failure
}

package nft_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/test/sandbox"
)

// binary passes a script to nft(8).
func binary(t *testing.T, script string) string {
	t.Helper()
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script + "\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("nft: %v: %s", err, out)
	}
	return string(out)
}

// TestSameAsBinary applies two transactions with Run and with nft(8), in each combination, as after an upgrade and a
// downgrade. nft must list the same ruleset.
func TestSameAsBinary(t *testing.T) {
	text, err := os.ReadFile("testdata/statements.nft")
	if err != nil {
		t.Fatal(err)
	}
	var want [2][]string
	for _, native := range [][2]bool{{false, false}, {true, true}, {true, false}, {false, true}} {
		sandbox.Unshare(t)
		for i, script := range strings.Split(string(text), "\n\n") {
			if !native[i] {
				binary(t, script)
			} else if err := nft.Run(t.Context(), script); err != nil {
				t.Fatal(err)
			}
			got := strings.Split(binary(t, "list ruleset"), "\n")
			if want[i] == nil {
				want[i] = got
			}
			if len(got) != len(want[i]) {
				t.Fatalf("netlink %v, transaction %d:\n%s\nwant:\n%s", native, i, strings.Join(got, "\n"), strings.Join(want[i], "\n"))
			}
			for n := range got {
				if got[n] != want[i][n] {
					t.Errorf("netlink %v, transaction %d:\n got %s\nwant %s", native, i, got[n], want[i][n])
				}
			}
		}
	}
}

// TestErrors checks that the error identifies the invalid line, and that no part of the transaction is applied.
func TestErrors(t *testing.T) {
	sandbox.Unshare(t)
	const start = "add table inet t\nadd chain inet t c\nadd set inet t s { type ipv4_addr ; }\n"
	for _, line := range []string{
		"add rule inet t c jump missing", "add rule inet t c ip saddr @missing", "add element inet t missing { 1 }",
		"delete element inet t s { 10.0.0.1 }", "add element inet t s { 10.0.0.0/8 }", "add element inet t s { fd00::1 }",
		"add rule inet t c tcp option maxseg size 1", "add rule inet t c th dport 65536", "add rule inet t c th dport 9-1",
		"add rule inet t c ip saddr 10.0.0.0/33", `add rule inet t c iifname "cali`, `add rule inet t c iifname "0123456789abcdefg*"`,
		`add rule inet t c iifname "*"`, "add rule inet t c th dport { 1,", "add rule inet t c ip saddr", `add rule inet t c accept comment "a" drop`,
		"add set inet t x { type ether_addr ; }", "add set inet t x", "add chain inet t x { type filter hook egress priority 0 ; }",
		"add rule bridge t c accept", "list ruleset", "# ERROR: no rule specified",
		strings.Repeat("add rule inet t c jump missing\n", 5000), // more errors than the socket holds
	} {
		var bad *nft.Error
		if err := nft.Run(t.Context(), start+line); !errors.As(err, &bad) || bad.Line != 4 {
			t.Errorf("%.80s: %v, want an error in line 4", line, err)
		}
	}
	if tables, err := nft.Tables(); err != nil || len(tables) > 0 {
		t.Errorf("tables %v, %v", tables, err)
	}
}

// TestLarge writes more elements than a default socket buffer holds.
func TestLarge(t *testing.T) {
	sandbox.Unshare(t)
	table := nft.Table{Family: nft.INet, Name: "t"}
	elements := make([]string, 30000)
	for i := range elements {
		elements[i] = fmt.Sprintf("10.0.%d.%d", i/256, i%256)
	}
	err := nft.Run(t.Context(), "add table inet t\nadd set inet t s { type ipv4_addr ; }\nadd element inet t s { "+strings.Join(elements, ", ")+" }")
	err = errors.Join(err, nft.With(func(c *nft.Conn) error {
		for key, want := range map[string]bool{"\x0a\x00\x00\x00": true, "\x0a\x00\x75\x2f": true, "\x0b\x00\x00\x00": false} {
			if e, err := c.Lookup(table, "s", []byte(key)); err != nil || (e != nil) != want {
				t.Errorf("key %x: %v, %v", key, e, err)
			}
		}
		return nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		if existed, err := table.Remove(t.Context()); err != nil || existed != want {
			t.Errorf("Remove: %t, %v; want %t", existed, err, want)
		}
	}
}

// TestBesideNewerSet writes and reads without the binary, beside a set whose user data crashes nft 1.0.6.
func TestBesideNewerSet(t *testing.T) {
	sandbox.Unshare(t)
	t.Setenv("PATH", "")
	err := errors.Join(nft.Run(t.Context(), "add table inet host"), nft.AddNewerSet(nft.Table{Family: nft.INet, Name: "host"}, "banned"),
		nft.Run(t.Context(), "add table inet t\nadd chain inet t c\nadd rule inet t c th dport { 1, 2 } drop\nadd element inet host banned { 10.0.0.1 }"))
	if err != nil {
		t.Fatal(err)
	}
	if tables, err := nft.Tables(); err != nil || len(tables) != 2 {
		t.Errorf("tables %v, %v", tables, err)
	}
}

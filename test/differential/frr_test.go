package differential

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

// changeNetworks changes the prefixes that a running FRR originates.
func changeNetworks(n *lab.Node, before, after []netip.Prefix) error {
	commands := []string{"enable", "configure terminal", fmt.Sprint("router bgp ", nodeAS)}
	for _, f := range families {
		commands = append(commands, "address-family "+f.Name+" unicast")
		for _, prefix := range slices.Concat(before, after) {
			switch {
			case !f.Has(prefix):
			case !slices.Contains(after, prefix):
				commands = append(commands, "no network "+prefix.String())
			case !slices.Contains(before, prefix):
				commands = append(commands, "network "+prefix.String())
			}
		}
		commands = append(commands, "exit-address-family")
	}
	return bgpdVTY(n, append(commands, "end"))
}

// bgpdVTY runs commands on bgpd's VTY socket, which costs much less than a vtysh process.
func bgpdVTY(n *lab.Node, commands []string) error {
	conn, err := net.Dial("unix", n.Path("/run/frr/bgpd.vty"))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(lab.Slow(time.Minute))); err != nil {
		return err
	}
	in := bufio.NewReader(conn)
	for _, command := range commands {
		if _, err := conn.Write([]byte(command + "\x00")); err != nil {
			return err
		}
		// A reply is text, three zero bytes and a status.
		text, err := in.ReadString(0)
		var rest [3]byte
		if err == nil {
			_, err = io.ReadFull(in, rest[:])
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", n, command, err)
		}
		if rest[2] != 0 {
			return fmt.Errorf("%s: %s: %q", n, command, text)
		}
	}
	return nil
}

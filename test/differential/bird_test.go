package differential

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

// birdc runs a command on BIRD's control socket, which costs much less than a birdc process. It returns
// the lines of the reply without their codes.
func birdc(n *lab.Node, command string) ([]string, error) {
	conn, err := net.Dial("unix", n.Path("/run/bird/bird.ctl"))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(lab.Slow(time.Minute))); err != nil {
		return nil, err
	}
	in := bufio.NewScanner(conn)
	in.Scan() // the greeting
	if _, err := fmt.Fprintln(conn, command); err != nil {
		return nil, err
	}
	// A line starts with a space, or with a code of four digits. A space after the code ends the reply.
	var lines []string
	for in.Scan() {
		switch line := in.Text(); {
		case len(line) < 5 || line[0] == ' ':
			lines = append(lines, strings.TrimPrefix(line, " "))
		case line[4] == '-':
			lines = append(lines, line[5:])
		case line[0] >= '8':
			return nil, fmt.Errorf("%s: %s: %s", n, command, line)
		default:
			return lines, nil
		}
	}
	return nil, errors.Join(fmt.Errorf("%s: %s: incomplete reply", n, command), in.Err())
}

// lastStateChange returns when a session last changed its state.
func lastStateChange(n *lab.Node, session string) (time.Time, error) {
	lines, err := birdc(n, "show protocols "+session)
	if err != nil {
		return time.Time{}, err
	}
	for _, line := range lines {
		if f := strings.Fields(line); len(f) > 5 && f[0] == session { // name, protocol, table, state, date, time
			return time.Parse("2006-01-02 15:04:05.000", f[4]+" "+f[5])
		}
	}
	return time.Time{}, fmt.Errorf("%s: no session %s in %q", n, session, lines)
}

// receivedRoutes returns the BGP attributes of the routes that BIRD has from one session.
func receivedRoutes(n *lab.Node, session string) (map[netip.Prefix]route, error) {
	lines, err := birdc(n, "show route all protocol "+session)
	if err != nil {
		return nil, err
	}
	routes := map[netip.Prefix]route{}
	var current route
	for _, line := range lines {
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if prefix, err := netip.ParsePrefix(fields[0]); err == nil {
			current = route{}
			routes[prefix] = current
		} else if name, ok := strings.CutPrefix(fields[0], "BGP."); ok {
			// BIRD prints a missing global next hop as "::".
			values := slices.DeleteFunc(fields[1:], func(v string) bool { return v == "::" })
			current[strings.TrimSuffix(name, ":")] = strings.Join(values, " ")
		}
	}
	return routes, nil
}

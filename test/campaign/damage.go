package campaign

import (
	"context"
	"errors"
	"syscall"
	"time"
)

// damage runs one of the scripts in the node, as another program or an operator would. A script's exit status is
// ignored: the objects that it removes exist only with one backend, or were removed by another fault.
func (f *fault) damage(ctx context.Context, scripts ...string) error {
	script := scripts[f.variant%len(scripts)]
	defer f.begin(ctx, f.host, "%s", script)()
	_, err := f.host.node.Exec(ctx, "sh", "-c", script+"; true")
	return err
}

func removeRules(ctx context.Context, f *fault) error {
	return f.damage(ctx,
		"nft flush ruleset",
		"iptables -F; ip6tables -F; nft flush table inet causeway",
		"iptables -D FORWARD 1; ip6tables -D FORWARD 1; nft delete table inet causeway",
		"iptables -t raw -F; ip6tables -t raw -F; nft flush map inet causeway from-workload")
}

func flushSets(ctx context.Context, f *fault) error {
	return f.damage(ctx, "ipset flush; nft flush map inet causeway to-workload")
}

func removeRoutes(ctx context.Context, f *fault) error {
	f.family = []family{ipv4, ipv6, ipv4, bothFamilies}[f.variant%4]
	return f.damage(ctx, "ip route flush proto 82", "ip -6 route flush proto 82", "ip route flush proto 82 scope link",
		"ip link delete vxlan.calico; ip link delete vxlan-v6.calico; ip route flush proto 82 type blackhole")
}

func resetSysctl(ctx context.Context, f *fault) error {
	f.family = []family{ipv4, ipv6, ipv4, ipv4}[f.variant%4]
	return f.damage(ctx, "sysctl -w net.ipv4.ip_forward=0", "sysctl -w net.ipv6.conf.all.forwarding=0",
		"for f in /proc/sys/net/ipv4/conf/cali*/forwarding; do echo 0 >$f; done",
		"for f in /proc/sys/net/ipv4/conf/cali*/proxy_arp; do echo 0 >$f; done")
}

const stateDir = "/var/lib/causeway"

func (f *fault) run(ctx context.Context, script string) error {
	_, err := f.host.node.Exec(ctx, "sh", "-c", script)
	return err
}

// fillState takes all free space of the state directory's file system for a while.
func fillState(ctx context.Context, f *fault) error {
	f.host.stateMu.Lock()
	defer f.host.stateMu.Unlock()
	defer f.begin(ctx, f.host, "")()
	err := f.run(ctx, "! cat /dev/zero >"+stateDir+"/filler")
	sleep(ctx, f.length(3*time.Second))
	return errors.Join(err, f.run(ctx, "rm "+stateDir+"/filler"))
}

// makeStateReadOnly starts an agent with a read-only state directory. Linux refuses the remount while a file is open for writing.
func makeStateReadOnly(ctx context.Context, f *fault) error {
	f.host.stateMu.Lock()
	defer f.host.stateMu.Unlock()
	defer f.history.record(event{kind: stateReadOnly, host: f.host, detail: "until the remount"})()
	err := f.restartAgent(ctx, syscall.SIGKILL, func() error {
		// A child that the agent had just forked can hold the journal open for a moment.
		return await(ctx, "remount", func() error { return f.run(ctx, "mount -o remount,ro "+stateDir) })
	})
	sleep(ctx, 500*time.Millisecond+f.length(2*time.Second))
	return errors.Join(err, f.run(ctx, "mount -o remount,rw "+stateDir))
}

// loseState empties the state directory, usually while the agent is down.
func loseState(ctx context.Context, f *fault) error {
	f.host.stateMu.Lock()
	defer f.host.stateMu.Unlock()
	remove := func() error { return f.run(ctx, "rm -rf "+stateDir+"/*") }
	if f.variant%4 == 0 {
		defer f.begin(ctx, f.host, "while the agent runs")()
		return remove()
	}
	return f.restartAgent(ctx, syscall.SIGKILL, remove)
}

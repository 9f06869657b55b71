package dnstest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os/exec"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

type process struct {
	kill  context.CancelFunc
	ended chan struct{}
}

func (p process) Close() error {
	p.kill()
	<-p.ended
	return nil
}

// Dnsmasq starts dnsmasq at addresses of a namespace, which all have the same port, and waits for its first answer.
// It has no upstream server. It resolves the results of Name, and the names of options such as --host-record and
// --cname. The TTL is 0 unless --local-ttl is given.
func Dnsmasq(in Space, at []netip.AddrPort, options ...string) (io.Closer, error) {
	args := []string{
		"--keep-in-foreground", "--no-resolv", "--no-hosts", "--conf-file=/dev/null", "--pid-file=", "--log-facility=-",
		"--user=root", "--group=root", // a change of credentials would clear Pdeathsig
		"--bind-interfaces", fmt.Sprint("--port=", at[0].Port()), "--local=/#/",
		fmt.Sprintf("--synth-domain=%s,%s,v4-", Zone, Ranges[0]), fmt.Sprintf("--synth-domain=%s,%s,v6-", Zone, Ranges[1]),
	}
	for _, addr := range at {
		args = append(args, fmt.Sprint("--listen-address=", addr.Addr()))
	}
	ctx, kill := context.WithCancel(context.Background())
	p := process{kill, make(chan struct{})}
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, "dnsmasq", append(args, options...)...)
	cmd.Stderr, cmd.SysProcAttr = &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // it forks for each TCP connection
	var exit error
	go func() {
		defer close(p.ended)
		defer kill()
		exit = in.Do(cmd.Run) // keeps the thread, whose exit would send Pdeathsig
	}()
	err := sandbox.Wait{Interval: 10 * time.Millisecond}.Poll(ctx, func() error {
		_, err := Client{In: in, Server: at[0], Timeout: time.Second}.Resolve(Name(Address(false, 1)), false)
		return err
	})
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("dnsmasq: %w\n%s", errors.Join(err, exit), &log)
	}
	return p, nil
}

package main

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
)

// maxOutstanding keeps a pause of the machine from overflowing the server's socket. It is dnsperf's default.
const maxOutstanding = 100

// queryTimes sends a query for each name from one socket, evenly spaced and without waiting for the answers. It returns
// the times to the answers in µs. A missing answer is an error.
func queryTimes(from *lab.Pod, names []string, rate int) (times []float64, err error) {
	queries := make([][]byte, len(names))
	for i, name := range names {
		q := dnstest.Query(name, false)
		q.ID = uint16(i)
		if queries[i], err = q.Pack(); err != nil {
			return nil, err
		}
	}
	err = from.Do(func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if err = unix.Connect(fd, &unix.SockaddrInet4{Addr: dnsServer.Addr().As4(), Port: int(dnsServer.Port())}); err == nil {
			times, err = paceQueries(fd, queries, time.Second/time.Duration(rate))
		}
		return err
	})
	return times, err
}

// paceQueries waits with ppoll, because Go's timers would send a burst each millisecond.
func paceQueries(fd int, queries [][]byte, interval time.Duration) ([]float64, error) {
	sent, times, buffer := make([]time.Time, 0, len(queries)), make([]float64, 0, len(queries)), make([]byte, 512)
	for due := time.Now(); len(times) < len(queries); {
		wait, sending := lab.Slow(5*time.Second), len(sent) < len(queries) && len(sent)-len(times) < maxOutstanding
		if sending {
			wait = max(0, time.Until(due))
		}
		ready, err := unix.Ppoll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, new(unix.NsecToTimespec(int64(wait))), nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return nil, err
		case ready > 0:
			n, err := unix.Read(fd, buffer)
			if err != nil {
				return nil, err
			}
			h, err := new(dnsmessage.Parser).Start(buffer[:n])
			if err != nil || h.RCode != dnsmessage.RCodeSuccess || int(h.ID) >= len(sent) {
				return nil, errors.Join(err, fmt.Errorf("unexpected answer %+v", h))
			}
			times = append(times, time.Since(sent[h.ID]).Seconds()*1e6)
		case sending:
			sent, due = append(sent, time.Now()), due.Add(interval)
			if _, err := unix.Write(fd, queries[len(sent)-1]); err != nil {
				return nil, err
			}
		default:
			return nil, fmt.Errorf("%d of %d queries have no answer", len(sent)-len(times), len(sent))
		}
	}
	return times, nil
}

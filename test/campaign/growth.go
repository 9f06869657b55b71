package campaign

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
)

// usage is the resource use of a process.
type usage struct {
	descriptors int
	memoryKiB   int // RssAnon
	threads     int
}

// A process may exceed its first measurement by these amounts. The Go runtime returns memory slowly.
const (
	descriptorAllowance = 12
	memoryAllowanceKiB  = 48 << 10
)

// maxThreads bounds every process. The Go runtime keeps the threads of a burst of blocking calls.
const maxThreads = 100

func measure(pid int) (usage, error) {
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		return usage{}, err
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return usage{}, err
	}
	u := usage{descriptors: len(descriptors)}
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, err = fmt.Sscan(rest, &u.memoryKiB)
	_, rest, _ = strings.Cut(string(status), "Threads:")
	_, threadsErr := fmt.Sscan(rest, &u.threads)
	return u, errors.Join(err, threadsErr)
}

// checkGrowth compares agents, their children and BFD processes with their use at their first quiet period.
func (b *testbed) checkGrowth(ctx context.Context) error {
	return await(ctx, "memory and descriptors", func() error {
		var errs []error
		for _, h := range b.hosts {
			current := map[int]usage{}
			pids := map[string]int{"agent": h.agent.currentPID(), "speaker": h.speakerPID(), "BFD process": h.bfd.currentPID()}
			if b.DNS {
				pids["DNS parser"] = h.parserPID()
			}
			for name, pid := range pids {
				now, err := measure(pid)
				if err != nil {
					return fmt.Errorf("%s of %s: %w", name, h, err)
				}
				first, known := h.usage[pid]
				first = choose(known, first, now)
				if now.descriptors > first.descriptors+descriptorAllowance || now.memoryKiB > first.memoryKiB+memoryAllowanceKiB || now.threads > maxThreads {
					errs = append(errs, fmt.Errorf("%s of %s grew from %+v to %+v", name, h, first, now))
				}
				current[pid] = first
			}
			h.usage = current
		}
		return errors.Join(errs...)
	})
}

// Package checker is the process `causeway host-address`. It owns the local routes of host addresses, and keeps them in
// the kernel while a health check passes.
package checker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/hostaddr"
)

const (
	// interval is the time between two checks.
	interval = 500 * time.Millisecond
	// restartGrace is how long the agent uses the report of a dead checker. It covers kubelet's first restarts.
	restartGrace = 30 * time.Second
)

// Config holds the checker's settings. All fields are required.
type Config struct {
	Log       *slog.Logger
	Addresses []netip.Addr
	// Dir is the directory of the reports.
	Dir string
	// Check returns nil if the server is healthy.
	Check func(context.Context) error
	// Timeout is how long Check may fail or block before the addresses are released. A refused connection releases them
	// at once.
	Timeout time.Duration
}

type checker struct {
	Config
	reports []hostaddr.Report
	passed  time.Time // the end of the last successful check, or the start of the process
	saveErr error     // of the previous check
}

// newChecker adopts the routes of a killed checker.
func newChecker(cfg Config) *checker {
	c := &checker{Config: cfg, passed: time.Now()}
	for _, addr := range cfg.Addresses {
		c.reports = append(c.reports, hostaddr.Report{Address: addr, Local: hasLocalRoute(addr)})
	}
	return c
}

// Run runs the check until ctx is cancelled, and then releases the addresses.
func Run(ctx context.Context, cfg Config) error {
	c := newChecker(cfg)
	for {
		if err := c.step(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return c.stop()
		case <-time.After(interval):
		}
	}
}

// step runs one check and applies its result.
func (c *checker) step(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	failure := c.Check(limited)
	if failure == nil {
		c.passed = time.Now()
	}
	// A slow etcd fails the checks of all nodes together, so a short failure must not remove the address.
	tolerated := time.Since(c.passed) < c.Timeout && !errors.Is(failure, unix.ECONNREFUSED)
	for i := range c.reports {
		report := &c.reports[i]
		var err error
		if failure == nil || report.Local && tolerated {
			err = c.acquire(report)
		} else {
			err = c.fail(report, failure)
		}
		c.record(report, err)
	}
	return c.save()
}

// acquire makes the address local. It also repairs a route that another program has deleted (I5).
func (c *checker) acquire(report *hostaddr.Report) error {
	if err := addLocalRoute(report.Address); err != nil {
		report.Local = false
		return err
	}
	if !report.Local {
		// This host's connections to another node's server can no longer reach it.
		c.reset(report.Address)
		c.Log.Info("the address is local", "address", report.Address)
	}
	report.Local = true
	return nil
}

// fail releases the address, and returns the reason for the report.
func (c *checker) fail(report *hostaddr.Report, failure error) error {
	failure = fmt.Errorf("the health check fails: %w", failure)
	if err := c.release(report); err != nil {
		return fmt.Errorf("%w; %w", failure, err)
	}
	if !hasRoute(report.Address) {
		return fmt.Errorf("%w; this node has no route to another server: add a default route, or as-override on the router", failure)
	}
	return failure
}

// release deletes the local route, so that the main table leads to another node.
func (c *checker) release(report *hostaddr.Report) error {
	if report.Local {
		// A reset can be sent only while its source is local. The second pass closes the connections that were opened in between.
		c.reset(report.Address)
		defer c.reset(report.Address)
	}
	report.Local = false
	return deleteLocalRoute(report.Address)
}

func (c *checker) reset(addr netip.Addr) {
	if err := resetConnections(addr); err != nil {
		c.Log.Warn("cannot reset connections; idle clients wait for their own timeout", "address", addr, "error", err)
	}
}

// record completes a report with the result of a check.
func (c *checker) record(report *hostaddr.Report, err error) {
	report.Expires = hostaddr.Uptime() + c.Timeout + restartGrace
	if err == nil {
		report.Error = ""
		return
	}
	if report.Error != err.Error() {
		c.Log.Warn("the address is not served", "address", report.Address, "error", err)
	}
	report.Error = err.Error()
}

// save writes the reports. It returns an error only if the run directory was deleted, because a container must restart
// to mount the new one. After other errors kubelet still needs the routes.
func (c *checker) save() error {
	var err error
	for _, report := range c.reports {
		err = errors.Join(err, report.Save(c.Dir))
	}
	if errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("the run directory was removed: %w", err)
	}
	if err != nil && c.saveErr == nil {
		c.Log.Error("cannot write the reports; the agent will withdraw the addresses", "error", err)
	}
	c.saveErr = err
	return nil
}

// stop releases the addresses. Without a check they would stay local after the server's end.
func (c *checker) stop() error {
	var errs []error
	for i := range c.reports {
		errs = append(errs, c.reports[i].Remove(c.Dir), c.release(&c.reports[i]))
	}
	return errors.Join(errs...)
}

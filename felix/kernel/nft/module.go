package nft

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// ModuleError reports that the kernel lacks a part of nftables. errors.Is also finds the kernel's error number.
type ModuleError struct {
	Module string // as for modprobe(8), or an option of the kernel's configuration
	Errno  unix.Errno
}

func (e *ModuleError) Error() string { return "the kernel lacks " + e.Module }
func (e *ModuleError) Unwrap() error { return e.Errno }

// IsModuleError reports whether a transaction has failed for a missing module.
func IsModuleError(err error) bool { return errors.As(err, new(*ModuleError)) }

// Feature is a part of nftables that a kernel can lack.
type Feature struct {
	keyword string // occurs in each line that needs the feature
	module  string // $family is ipv4, ipv6 or inet
	probe   string // a rule, or the hook of a chain, that needs no other feature
}

// The features that callers can do without.
var (
	Dup         = Feature{" dup to ", "nft_dup_$family", "dup to $loopback"}
	Zones       = Feature{" ct zone ", "CONFIG_NF_CONNTRACK_ZONES", "ct zone set 1"}
	Hash        = Feature{" jhash ", "nft_hash", "jhash $ip saddr mod 2 seed 0x1 < 1"}
	NAT         = Feature{" snat ip", "nft_nat", "snat $ip to $loopback"}
	ConnLimit   = Feature{" ct count ", "nft_connlimit", "ct count over 1"}
	Limit       = Feature{" limit rate ", "nft_limit", "limit rate 1/second burst 1 packets"}
	Reject      = Feature{" reject ", "nft_reject_$family", "reject with tcp reset"}
	Queue       = Feature{" queue num ", "nft_queue", "queue num 1 bypass"}
	FlowAdd     = Feature{" flow add ", "nf_flow_table_$family or nft_flow_offload", "flow add @probe"}
	CompatQueue = Feature{" xt target NFQUEUE ", "nft_compat or xt_NFQUEUE", "xt target NFQUEUE num 1 bypass"}
)

// features has each feature after those that its probe needs.
var features = []Feature{
	{" ct ", "nft_ct", "ct state new"},
	{" fib ", "nft_fib_$family", "fib daddr type local"},
	{" type nat ", "nft_chain_nat", "type nat hook postrouting priority 0"},
	{" masquerade", "nft_masq", "masquerade"},
	NAT,
	{" log ", "nft_log or nfnetlink_log", "log group 1"},
	{" level notice", "nf_log_syslog", "log level notice"},
	Dup, Hash, Zones, ConnLimit, Limit, Reject, Queue, CompatQueue,
}

// Check returns a *ModuleError if the kernel lacks the feature in a family. It returns nil if the kernel has it or does
// not reply, so that the caller's own transaction reports any other fault. The kernel loads the module if it can.
func (f Feature) Check(family Family) error {
	var missing error
	_ = With(func(c *Conn) error { missing = f.check(c, family); return nil })
	return missing
}

func (f Feature) check(c *Conn, family Family) error {
	module, err := f.try(c, family)
	switch errno, missing := missingErrno(err); {
	case IsModuleError(err): // nf_tables itself
		return err
	case missing:
		return &ModuleError{module, errno}
	}
	return nil
}

// try sends the probe in a batch without its end, which the kernel validates and then discards.
func (f Feature) try(c *Conn, family Family) (module string, err error) {
	ip, loopback := "ip", "127.0.0.1"
	if family == IP6 {
		ip, loopback = "ip6", "::1"
	}
	words := strings.NewReplacer("$ip", ip, "$loopback", loopback, "$family", map[Family]string{IP: "ipv4", IP6: "ipv6", INet: "inet"}[family])
	table := family.String() + " causeway-probe"
	lines := []string{"add table " + table, "add chain " + table + " probe", "add rule " + table + " probe " + words.Replace(f.probe)}
	if strings.HasPrefix(f.probe, "type ") {
		lines[2] = fmt.Sprintf("add chain %s base { %s ; }", table, f.probe)
	}
	if f == FlowAdd {
		lines = slices.Insert(lines, 1, "add flowtable "+table+" probe { hook ingress priority 0 ; }")
	}
	b, err := c.compile(lines)
	if err == nil {
		err = c.commit(b.out.Buf, lines)
	}
	return words.Replace(f.module), err
}

// missingErrno returns the kernel's error if it can mean a missing module.
func missingErrno(err error) (unix.Errno, bool) {
	errno, _ := errors.AsType[unix.Errno](err)
	return errno, errno == unix.ENOENT || errno == unix.EOPNOTSUPP
}

// nameModule adds the missing module, if there is one, to the error of a refused line. The kernel reports a missing
// expression like a missing set or chain, so the features of the line are tried one by one.
func (c *Conn) nameModule(err error) error {
	refused, ok := errors.AsType[*Error](err)
	if _, missing := missingErrno(err); !ok || !missing {
		return err
	}
	words := strings.Fields(refused.Text) // the command, and then the family
	for _, f := range features {
		if len(words) < 3 || !strings.Contains(refused.Text, f.keyword) {
			continue
		}
		if missing := f.check(c, families[words[2]]); missing != nil {
			return &Error{refused.Line, refused.Text, missing}
		}
	}
	return err
}

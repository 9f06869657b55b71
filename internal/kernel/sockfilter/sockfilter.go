// Package sockfilter attaches classic BPF programs to sockets.
package sockfilter

import (
	"fmt"
	"math"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// The results of a program.
var (
	Accept = bpf.RetConstant{Val: math.MaxUint32}
	Drop   = bpf.RetConstant{}
)

// Equal returns a program that accepts a packet if load yields one of the values.
func Equal(load bpf.Instruction, values ...uint32) []bpf.Instruction {
	program := []bpf.Instruction{load}
	for i, value := range values {
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipTrue: uint8(len(values) - i)})
	}
	return append(program, Drop, Accept)
}

// Attach makes the kernel drop the packets of a socket for which the program returns 0.
func Attach(fd int, program ...bpf.Instruction) error {
	raw, err := bpf.Assemble(program)
	if err != nil {
		return fmt.Errorf("assemble the socket filter: %w", err)
	}
	filter := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		filter[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	if err != nil {
		return fmt.Errorf("attach the socket filter: %w", err)
	}
	return nil
}

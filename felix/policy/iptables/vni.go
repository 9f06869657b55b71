package iptables

import (
	"fmt"
	"strconv"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// The matches of a VNI are classic BPF programs, because RHEL's kernels have xt_bpf but no xt_u32. A packet that is too
// short for a VNI, or has IPv6 extension headers before UDP, satisfies neither match.

// sameVNI matches VXLAN packets that have the VNI.
func sameVNI(family Family, vni int) []string {
	return vniMatch(family, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(vni), SkipTrue: 1})
}

// otherVNI matches VXLAN packets that have another VNI.
func otherVNI(family Family, vni int) []string {
	return vniMatch(family, bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(vni), SkipTrue: 1})
}

const (
	offsetNextHeader = 6 // in the IPv6 header
	sizeofIPv6Header = 40
	// offsetVNI is relative to the UDP header. The VNI is the upper 24 bits of that word (RFC 7348, section 5).
	offsetVNI = 12
)

// vniMatch returns a program that loads the VNI and runs test. The packet matches unless test skips an instruction.
func vniMatch(family Family, test bpf.JumpIf) []string {
	program := []bpf.Instruction{
		bpf.LoadMemShift{}, // the length of the IPv4 header
		bpf.LoadIndirect{Off: offsetVNI, Size: 4},
	}
	if family == IPv6 {
		program = []bpf.Instruction{
			bpf.LoadAbsolute{Off: offsetNextHeader, Size: 1},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_UDP, SkipTrue: 4}, // to the last instruction
			bpf.LoadAbsolute{Off: sizeofIPv6Header + offsetVNI, Size: 4},
		}
	}
	program = append(program, bpf.ALUOpConstant{Op: bpf.ALUOpShiftRight, Val: 8}, test, bpf.RetConstant{Val: 1}, bpf.RetConstant{})
	raw, _ := bpf.Assemble(program) // these instructions are valid with any VNI
	// The text equals that of iptables-save, so a restarted agent recognises the rule.
	text := strconv.Itoa(len(raw))
	for _, i := range raw {
		text += fmt.Sprintf(",%d %d %d %d", i.Op, i.Jt, i.Jf, i.K)
	}
	return []string{"-p", "udp", "-m", "bpf", "--bytecode", text}
}

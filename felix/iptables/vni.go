package iptables

import (
	"fmt"
	"strconv"

	"golang.org/x/sys/unix"
)

// The matches of a VNI are classic BPF programs, because RHEL's kernels have xt_bpf but no xt_u32. A packet that is too
// short for a VNI, or has IPv6 extension headers before UDP, satisfies neither match.

// sameVNI matches VXLAN packets that have the VNI.
func sameVNI(family Family, vni int) []string {
	return vniMatch(family, unix.SockFilter{Code: jumpIfEqual, K: uint32(vni), Jf: 1})
}

// otherVNI matches VXLAN packets that have another VNI.
func otherVNI(family Family, vni int) []string {
	return vniMatch(family, unix.SockFilter{Code: jumpIfEqual, K: uint32(vni), Jt: 1})
}

const (
	jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K

	offsetNextHeader = 6 // in the IPv6 header
	sizeofIPv6Header = 40
	// offsetVNI is relative to the UDP header. The VNI is the upper 24 bits of that word (RFC 7348, section 5).
	offsetVNI = 12
)

// vniMatch returns a program that loads the VNI and runs test. The packet matches unless test skips an instruction.
func vniMatch(family Family, test unix.SockFilter) []string {
	program := []unix.SockFilter{
		{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH}, // the length of the IPv4 header
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_IND, K: offsetVNI},
	}
	if family == IPv6 {
		program = []unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: offsetNextHeader},
			{Code: jumpIfEqual, K: unix.IPPROTO_UDP, Jf: 4}, // to the last instruction
			{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: sizeofIPv6Header + offsetVNI},
		}
	}
	program = append(program,
		unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_RSH | unix.BPF_K, K: 8},
		test,
		unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 1},
		unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	)
	// The text equals that of iptables-save, so a restarted agent recognises the rule.
	text := strconv.Itoa(len(program))
	for _, i := range program {
		text += fmt.Sprintf(",%d %d %d %d", i.Code, i.Jt, i.Jf, i.K)
	}
	return []string{"-p", "udp", "-m", "bpf", "--bytecode", text}
}

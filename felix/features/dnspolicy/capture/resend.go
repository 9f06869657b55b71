package capture

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

const (
	keptAnswers = 4096
	maxKeptSize = 1500
)

// resender delivers the answers that the kernel has dropped from the queue. Linux empties all queues whenever any
// program removes a netfilter hook, as in a reload of the firewall (nf_queue_nf_hook_drop). The verdict then fails.
// With the flowtable, each flush and each deletion of a pod removes a hook too.
//
// It handles UDP to pods. A queued answer has passed policy and NAT, so it can go directly to the pod's link.
type resender struct {
	fd   int // a packet socket that receives nothing; negative without CAP_NET_RAW
	kept [keptAnswers]keptAnswer
}

type keptAnswer struct {
	id, link uint32
	data     []byte
}

func newResender() *resender {
	fd, _ := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	return &resender{fd: fd}
}

func (r *resender) keep(p *Packet) {
	if k := &r.kept[p.ID%keptAnswers]; p.Kind == Answer && p.UDP && p.Link != 0 && len(p.Data) <= maxKeptSize {
		*k = keptAnswer{p.ID, p.Link, append(k.data[:0], p.Data...)}
	}
}

// resend sends an answer if it is still kept. Otherwise the client repeats its query.
func (r *resender) resend(id uint32) {
	k := &r.kept[id%keptAnswers]
	if k.id != id || k.data == nil {
		return
	}
	protocol := uint16(unix.ETH_P_IP)
	if k.data[0]>>4 == 6 {
		protocol = unix.ETH_P_IPV6
	}
	_ = unix.Sendto(r.fd, k.data, 0, &unix.SockaddrLinklayer{ // the link has one receiver, so a broadcast needs no lookup
		Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, protocol)),
		Ifindex:  int(k.link), Halen: 6, Addr: [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
	})
}

func (r *resender) close() { unix.Close(r.fd) }

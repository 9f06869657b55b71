package nft

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// queueNumber parses "num NUMBER bypass".
func (r *rule) queueNumber() uint16 {
	r.expect("num")
	n := r.number(r.next(), 16)
	r.expect("bypass")
	return uint16(n)
}

// queue compiles the rest of "queue".
func (r *rule) queue(e *nlmsg.Encoder) {
	e.Big16(unix.NFTA_QUEUE_NUM, r.queueNumber())
	e.Big16(unix.NFTA_QUEUE_TOTAL, 1)
	e.Big16(unix.NFTA_QUEUE_FLAGS, unix.NFT_QUEUE_FLAG_BYPASS)
}

// compatQueue compiles the rest of "xt target NFQUEUE", which nft(8) can list but not write. It is the same statement
// as an extension of iptables, through nft_compat.
func (r *rule) compatQueue(e *nlmsg.Encoder) {
	var info []byte // struct xt_NFQ_info_v3, padded to 8 bytes
	for _, v := range []uint16{r.queueNumber(), 1, unix.NFT_QUEUE_FLAG_BYPASS, 0} {
		info = binary.NativeEndian.AppendUint16(info, v)
	}
	e.Text(unix.NFTA_TARGET_NAME, "NFQUEUE")
	e.Big32(unix.NFTA_TARGET_REV, 3)
	e.Bytes(unix.NFTA_TARGET_INFO, info...)
}

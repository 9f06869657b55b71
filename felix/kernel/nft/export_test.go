package nft

import (
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// AddNewerSet adds a set of IPv4 addresses with the user data that nft 1.1.3 writes.
func AddNewerSet(t Table, name string) error {
	b := &batch{table: t}
	b.delimiter(unix.NFNL_MSG_BATCH_BEGIN)
	b.message(unix.NFT_MSG_NEWSET, unix.NLM_F_CREATE|unix.NLM_F_ACK, func(e *nlmsg.Encoder) {
		e.Text(unix.NFTA_SET_NAME, name)
		e.Big32(unix.NFTA_SET_ID, 1)
		e.Big32(unix.NFTA_SET_KEY_TYPE, typeIPv4.id)
		e.Big32(unix.NFTA_SET_KEY_LEN, 4)
		e.Bytes(unix.NFTA_SET_USERDATA, 0, 4, 2, 0, 0, 0, 3, 8, 0, 4, 4, 0, 0, 0, 1, 0)
	})
	b.delimiter(unix.NFNL_MSG_BATCH_END)
	return With(func(c *Conn) error { return c.commit(b.out.Buf, nil) })
}

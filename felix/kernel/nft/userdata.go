package nft

import (
	"encoding/binary"
	"strings"
)

// Types of user data, which the kernel stores for nft(8) as type, length and value (libnftnl, include/libnftnl/udata.h).
const (
	udataComment          = 0 // of tables and rules
	udataSetKeyByteOrder  = 0
	udataSetDataByteOrder = 1
	udataSetAutoMerge     = 2
	udataSetComment       = 7
)

// maxComment is the size of the longest comment with its terminating zero (NFTNL_UDATA_COMMENT_MAXLEN).
const maxComment = 128

func appendComment(b []byte, typ byte, s string) []byte {
	if s == "" {
		return b
	}
	s = s[:min(len(s), maxComment-1)]
	return append(append(append(b, typ, byte(len(s)+1)), s...), 0)
}

func appendNumber(b []byte, typ byte, v uint32) []byte {
	return binary.NativeEndian.AppendUint32(append(b, typ, 4), v)
}

// comment returns the comment in a rule's user data.
func comment(b []byte) string {
	for len(b) >= 2 && len(b) >= 2+int(b[1]) {
		if b[0] == udataComment {
			return strings.TrimRight(string(b[2:2+int(b[1])]), "\x00")
		}
		b = b[2+int(b[1]):]
	}
	return ""
}

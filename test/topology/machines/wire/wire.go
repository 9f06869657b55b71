// Package wire has the ports and packets that the tests of live migration share with their guest.
package wire

import (
	"encoding/binary"
	"io"
)

// The ports that the machine's policy allows.
const (
	EchoPort    = 7000 // of the guest, for its peers
	PublicPort  = 7001 // of the guest, for all sources
	ControlPort = 7002 // of the guest
	PeerPort    = 8000 // of the peers
)

// Subscribe is the message that registers a connection for the guest's command "push".
const Subscribe = 0

// Size is the length of a message, which is a number.
const Size = 8

// Encode returns a message.
func Encode(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// Decode returns the number in a message.
func Decode(message []byte) uint64 { return binary.BigEndian.Uint64(message) }

// Read reads one message.
func Read(r io.Reader) (uint64, error) {
	message := make([]byte, Size)
	_, err := io.ReadFull(r, message)
	return Decode(message), err
}

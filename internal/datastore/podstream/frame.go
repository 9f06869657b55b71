package podstream

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"time"
)

const (
	// Heartbeat is the longest time between two frames.
	Heartbeat = time.Second
	// maxRecords limits Frame.Records. It exceeds a chunk plus the template of the largest Pod that the API server accepts.
	maxRecords = 32 << 20
)

// State describes the receiver's pods after a frame.
type State byte

// The values of State.
const (
	Partial      State = iota // more frames follow at once
	Current                   // the replica has recently confirmed its pods with the API server
	Listing                   // the replica is reading all pods from the API server
	Disconnected              // the replica cannot confirm its pods
)

// Frame is one message of the server. It is encoded as the state, the version, the size of the records, and the records.
type Frame struct {
	State State
	// Version is a resourceVersion. The pods contain every change up to it. It is 0 in a Partial frame.
	Version uint64
	Records []byte // see Table.Apply
}

func (f Frame) writeTo(w *bufio.Writer) error {
	header := binary.AppendUvarint(append(w.AvailableBuffer(), byte(f.State)), f.Version)
	if _, err := w.Write(binary.AppendUvarint(header, uint64(len(f.Records)))); err != nil {
		return err
	}
	_, err := w.Write(f.Records)
	return err
}

func readFrame(r *bufio.Reader) (Frame, error) {
	var state, version, size uint64
	for _, field := range []*uint64{&state, &version, &size} {
		n, err := binary.ReadUvarint(r)
		if err != nil {
			return Frame{}, err
		}
		*field = n
	}
	if state > uint64(Disconnected) || size > maxRecords {
		return Frame{}, fmt.Errorf("malformed frame with state %d and %d bytes", state, size)
	}
	f := Frame{State(state), version, make([]byte, size)}
	_, err := io.ReadFull(r, f.Records)
	return f, err
}

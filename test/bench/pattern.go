package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// perCore is the unit of the payload that one second of CPU time moves.
	perCore = "Gbit/CPU-s"
	// blockSize is the payload of one stream in one step. It is the size of iperf3's writes.
	blockSize = 128 << 10
	// exchanges is the number of round trips in one step, which makes the cost of reading the clock negligible.
	exchanges = 10
)

// pattern is traffic that one thread both sends and receives.
type pattern struct {
	name, unit string
	streams    int
	step       func(streams) error         // returns when all its payload has arrived
	value      func(time.Duration) float64 // converts the CPU time of a step to unit
}

// onePacket is an exchange of single bytes.
var onePacket = pattern{
	name: "processor time of one packet", unit: "µs", streams: 1, step: streams.exchange,
	value: func(step time.Duration) float64 { return step.Seconds() * 1e6 / (2 * exchanges) },
}

// bulk returns a transfer over count connections.
func bulk(count int) pattern {
	name := fmt.Sprintf("TCP, %d streams", count)
	if count == 1 {
		name = "TCP, 1 stream"
	}
	block := make([]byte, blockSize)
	return pattern{
		name: name, unit: perCore, streams: count,
		step:  func(s streams) error { return s.transfer(block) },
		value: func(step time.Duration) float64 { return float64(8*blockSize*count) / 1e9 / step.Seconds() },
	}
}

// stream has both ends of a TCP connection.
type stream struct{ from, to *os.File }

type streams []stream

func (w *wire) openStreams(count int) (streams, error) {
	var all streams
	for range count {
		from, to, err := w.dialWith(streamSocket)
		if err != nil {
			all.close()
			return nil, err
		}
		all = append(all, stream{from, to})
	}
	return all, nil
}

// streamSocket returns a socket whose buffers hold a block, because the thread that writes is also the reader. It uses
// Reno: BBR sends from timers, whose work is charged to whichever thread they interrupt.
func streamSocket() (int, error) {
	fd, err := tcpSocket()
	if err != nil {
		return -1, err
	}
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, 4*blockSize),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 4*blockSize),
		unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno"),
	)
	if err != nil {
		return -1, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

func (all streams) close() {
	for _, s := range all {
		s.from.Close()
		s.to.Close()
	}
}

func (all streams) exchange() error {
	s := all[0]
	for range exchanges {
		if err := errors.Join(pass(s.from, s.to), pass(s.to, s.from)); err != nil {
			return err
		}
	}
	return nil
}

// transfer writes the block to each stream, and then reads it from each.
func (all streams) transfer(block []byte) error {
	for _, s := range all {
		if _, err := s.from.Write(block); err != nil {
			return err
		}
	}
	for _, s := range all {
		if _, err := io.ReadFull(s.to, block); err != nil {
			return err
		}
	}
	return nil
}

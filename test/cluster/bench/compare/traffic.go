package main

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// Batches are short, so that their median excludes the ones that another process interrupted.
const (
	batches   = 200
	batchSize = 50
)

// measureTraffic times new connections and packets. One thread serves both ends, and the kernel forwards a packet within
// the sender's system call, so the time covers the whole path.
func (r *round) measureTraffic(ctx context.Context) error {
	l, err := listen(r.server, openPort)
	if err != nil {
		return err
	}
	defer l.close()
	return r.client.Do(func() error {
		return l.connection(func(client, server int) error {
			for range batches {
				roundTrip, err := timeBatch(func() error { return errors.Join(sendByte(client, server), sendByte(server, client)) })
				if err != nil {
					return err
				}
				connection, err := timeBatch(func() error { return l.connection(func(_, _ int) error { return ctx.Err() }) })
				if err != nil {
					return err
				}
				r.add(packetTime, roundTrip/2)
				r.add(connectionTime, connection)
			}
			return nil
		})
	})
}

// timeBatch returns the mean duration of an operation in µs.
func timeBatch(operation func() error) (float64, error) {
	began := time.Now()
	for range batchSize {
		if err := operation(); err != nil {
			return 0, err
		}
	}
	return time.Since(began).Seconds() * 1e6 / batchSize, nil
}

func sendByte(from, to int) error {
	var b [1]byte
	if _, err := unix.Write(from, b[:]); err != nil {
		return err
	}
	if err := awaitEvent(to, unix.POLLIN, socketTimeout); err != nil {
		return err
	}
	_, err := unix.Read(to, b[:])
	return err
}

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
	return r.timeTraffic(ctx, packetTime, connectionTime)
}

// measureOffload repeats that with Causeway's eBPF path. Calico stays as it is.
func (r *round) measureOffload(ctx context.Context) error {
	if r.product.name != causewayName {
		return r.timeTraffic(ctx, offloadedPacket, offloadedConnection)
	}
	if err := r.cluster.EnableEBPF(ctx); err != nil {
		return err
	}
	if err := r.timeTraffic(ctx, offloadedPacket, offloadedConnection); err != nil {
		return err
	}
	if err := sleep(ctx, 2*time.Second); err != nil { // the agents count once a second
		return err
	}
	if packets, err := r.cluster.OffloadedPackets(ctx); err != nil || packets == 0 {
		return errors.Join(errors.New("no packet was offloaded"), err)
	}
	return r.cluster.SetAgentEnv(ctx, "CAUSEWAY_FLOW_OFFLOAD-")
}

func (r *round) timeTraffic(ctx context.Context, packetRow, connectionRow row) error {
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
				r.add(packetRow, roundTrip/2)
				r.add(connectionRow, connection)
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

// Package ethtool reads a link's driver, speed and offloads, and sets its transmit checksum offload, with the SIOCETHTOOL ioctl
// (include/uapi/linux/ethtool.h).
package ethtool

import (
	"encoding/binary"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Socket addresses the links of the network namespace in which it was opened.
type Socket int

// Open opens a Socket in the network namespace of the calling thread.
func Open() (Socket, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, fmt.Errorf("ethtool socket: %w", err)
	}
	return Socket(fd), nil
}

// Close closes the socket.
func (s Socket) Close() { unix.Close(int(s)) }

// ioctl sends a struct that starts with the 32-bit words of head and has room for extra more bytes. It returns the struct
// as the kernel left it.
func (s Socket) ioctl(link string, extra int, head ...uint32) ([]byte, error) {
	data := make([]byte, 4*len(head)+extra)
	for i, word := range head {
		binary.NativeEndian.PutUint32(data[4*i:], word)
	}
	ifreq := struct {
		name [unix.IFNAMSIZ]byte
		data unsafe.Pointer
		_    [16]byte
	}{data: unsafe.Pointer(&data[0])}
	if copy(ifreq.name[:unix.IFNAMSIZ-1], link) != len(link) {
		return nil, fmt.Errorf("link name %q: longer than %d bytes", link, unix.IFNAMSIZ-1)
	}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(s), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&ifreq))); errno != 0 {
		return nil, errno
	}
	return data, nil
}

// Checksum reports whether any transmit checksum offload is on.
func (s Socket) Checksum(link string) (bool, error) {
	value, err := s.ioctl(link, 0, unix.ETHTOOL_GTXCSUM, 0)
	return err == nil && binary.NativeEndian.Uint32(value[4:]) != 0, err
}

// SetChecksum is `ethtool -K LINK tx on` or `off`. Without checksum offload the kernel also disables segmentation offload.
func (s Socket) SetChecksum(link string, on bool) error {
	var value uint32
	if on {
		value = 1
	}
	_, err := s.ioctl(link, 0, unix.ETHTOOL_STXCSUM, value)
	return err
}

// Driver returns the name of the link's driver, as `ethtool -i` prints it.
func (s Socket) Driver(link string) (string, error) {
	info, err := unix.IoctlGetEthtoolDrvinfo(int(s), link)
	if err != nil {
		return "", err
	}
	return unix.ByteSliceToString(info.Driver[:]), nil
}

// Speed returns a link's speed in Mbit/s, or 0 if its driver reports none.
func Speed(link string) int {
	s, err := Open()
	if err != nil {
		return 0
	}
	defer s.Close()
	cmd, err := s.ioctl(link, 40, unix.ETHTOOL_GSET) // struct ethtool_cmd
	if err != nil {
		return 0
	}
	low, high := binary.NativeEndian.Uint16(cmd[12:]), binary.NativeEndian.Uint16(cmd[28:])
	return max(0, int(int32(high)<<16|int32(low))) // SPEED_UNKNOWN is -1
}

// Features returns whether each feature is active, by its name in netdev_features_strings (net/ethtool/common.c).
func (s Socket) Features(link string) (map[string]bool, error) {
	const (
		featureNames = 4  // ETH_SS_FEATURES
		nameSize     = 32 // ETH_GSTRING_LEN
		blockSize    = 16 // struct ethtool_get_features_block: available, requested, active, never_changed
	)
	head, err := s.ioctl(link, 0, unix.ETHTOOL_GFEATURES, 0) // with size 0 the kernel returns the number of blocks
	if err != nil {
		return nil, err
	}
	n := binary.NativeEndian.Uint32(head[4:])
	blocks, err := s.ioctl(link, int(n)*blockSize, unix.ETHTOOL_GFEATURES, n)
	if err != nil {
		return nil, err
	}
	names, err := s.ioctl(link, int(n)*32*nameSize, unix.ETHTOOL_GSTRINGS, featureNames, 0)
	if err != nil {
		return nil, err
	}
	features := map[string]bool{}
	for i := range int(binary.NativeEndian.Uint32(names[8:])) {
		active := binary.NativeEndian.Uint32(blocks[8+i/32*blockSize+8:])
		features[unix.ByteSliceToString(names[12+i*nameSize:][:nameSize])] = active>>(i%32)&1 != 0
	}
	return features, nil
}

// Package checksum computes the Internet checksum (RFC 1071).
package checksum

// Internet returns the checksum of the parts. Only the last one may have an odd length.
func Internet(parts ...[]byte) uint16 {
	var sum uint32
	for _, part := range parts {
		for i, b := range part {
			sum += uint32(b) << (8 * (1 - i%2))
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

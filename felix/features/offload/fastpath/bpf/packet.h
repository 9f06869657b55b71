// Parses and rewrites Ethernet frames with TCP or UDP.
#pragma once

#include "kernel.h"

enum { ETH_HLEN = 14, ETH_P_IP = 0x0800, ETH_P_IPV6 = 0x86dd };
enum { IPPROTO_TCP = 6, IPPROTO_UDP = 17 };
enum { TCP_FIN = 0x01, TCP_SYN = 0x02, TCP_RST = 0x04, TCP_ACK = 0x10 };

struct macs {
	u32 words[3]; // the destination, and then the source
};

struct address {
	u32 words[4]; // IPv4 uses the first
};

struct ipv4 {
	u8 version_ihl;
	u8 tos;
	u16 length;
	u16 id;
	u16 fragment;
	u8 ttl;
	u8 protocol;
	u16 checksum;
	u32 source;
	u32 destination;
};

struct ipv6 {
	u16 version_class;
	u16 flow_label;
	u16 payload_length;
	u8 next_header;
	u8 hop_limit;
	struct address source;
	struct address destination;
};

struct udp {
	u32 ports;
	u16 length;
	u16 checksum;
};

struct tcp {
	u32 ports;
	u32 sequence;
	u32 acknowledgement;
	u8 data_offset;
	u8 flags;
	u16 window;
	u16 checksum;
	u16 urgent;
};

// A flow is one direction of a connection. Addresses and ports are in network byte order.
struct flow {
	struct address source;
	struct address destination;
	u32 ports; // the source, and then the destination
	u16 protocol;
	u16 is_ipv6;
};

// A packet has the results of parse.
struct packet {
	struct flow flow;
	u32 length; // from the IP header on, as conntrack counts it
	u32 size;   // the same for one segment
	u8 dscp;
	u8 ttl;
	bool control; // it opens or closes a TCP connection, or is malformed
};

INLINE void *frame(struct __sk_buff *skb) { return (void *)(long)skb->data; }

INLINE bool in_frame(struct __sk_buff *skb, const void *end) { return end <= (void *)(long)skb->data_end; }

// parse_transport completes a packet. stated is the length in its IP header, which is 0 for BIG TCP.
INLINE bool parse_transport(struct __sk_buff *skb, struct packet *p, void *header, u32 ip_size, u32 stated)
{
	struct udp *udp = header;
	struct tcp *tcp = header;
	u32 headers = ip_size + sizeof(*udp);

	if (!in_frame(skb, udp + 1))
		return false;
	p->flow.ports = udp->ports;
	if (p->flow.protocol == IPPROTO_TCP) {
		if (!in_frame(skb, tcp + 1))
			return false;
		headers = ip_size + (tcp->data_offset >> 4) * 4;
		p->control = (tcp->flags & (TCP_FIN | TCP_SYN | TCP_RST | TCP_ACK)) != TCP_ACK;
	} else if (p->flow.protocol != IPPROTO_UDP) {
		return false;
	}

	p->length = skb->len - ETH_HLEN;
	if (stated > p->length)
		return false;
	if (stated != 0)
		p->length = stated; // without Ethernet's padding
	p->size = skb->gso_size != 0 ? headers + skb->gso_size : p->length;
	return p->length >= headers;
}

INLINE bool parse_ipv4(struct __sk_buff *skb, struct packet *p)
{
	const u8 without_options = 0x45;
	const u16 more_fragments_or_offset = swap16(0x3fff);
	struct ipv4 *ip = frame(skb) + ETH_HLEN;

	if (!in_frame(skb, ip + 1) || ip->version_ihl != without_options || ip->fragment & more_fragments_or_offset)
		return false;
	p->flow.source.words[0] = ip->source;
	p->flow.destination.words[0] = ip->destination;
	p->flow.protocol = ip->protocol;
	p->dscp = ip->tos >> 2;
	p->ttl = ip->ttl;
	return parse_transport(skb, p, ip + 1, sizeof(*ip), swap16(ip->length));
}

INLINE bool parse_ipv6(struct __sk_buff *skb, struct packet *p)
{
	struct ipv6 *ip = frame(skb) + ETH_HLEN;

	if (!in_frame(skb, ip + 1) || swap16(ip->version_class) >> 12 != 6)
		return false;
	p->flow.source = ip->source;
	p->flow.destination = ip->destination;
	p->flow.protocol = ip->next_header;
	p->flow.is_ipv6 = true;
	p->dscp = swap16(ip->version_class) >> 6 & 0x3f;
	p->ttl = ip->hop_limit;
	u32 payload = swap16(ip->payload_length);
	return parse_transport(skb, p, ip + 1, sizeof(*ip), payload != 0 ? sizeof(*ip) + payload : 0);
}

// parse fills a zeroed packet. It refuses fragments, IP options, extension headers and other protocols.
INLINE bool parse(struct __sk_buff *skb, struct packet *p)
{
	if (skb->protocol == swap16(ETH_P_IP))
		return parse_ipv4(skb, p);
	if (skb->protocol == swap16(ETH_P_IPV6))
		return parse_ipv6(skb, p);
	return false;
}

// route_frame does a router's work on a parsed frame: it replaces the MAC addresses and decrements the TTL.
INLINE bool route_frame(struct __sk_buff *skb, bool is_ipv6, const struct macs *macs)
{
	struct macs *old = frame(skb);
	struct ipv4 *ip4 = frame(skb) + ETH_HLEN;
	struct ipv6 *ip6 = frame(skb) + ETH_HLEN;

	if (!in_frame(skb, ip4 + 1))
		return false;
	*old = *macs;
	if (!is_ipv6) {
		u32 checksum = ip4->checksum + swap16(0x0100); // RFC 1624
		ip4->checksum = checksum + (checksum >= 0xffff);
		ip4->ttl--;
		return true;
	}
	// A card's checksum of the whole packet (CHECKSUM_COMPLETE) must follow, because no header checksum offsets this change.
	ip6->hop_limit--;
	bpf_csum_update(skb, ~(u32)swap16(1));
	return true;
}

INLINE bool write_flow(struct __sk_buff *skb, bool is_ipv6, const struct flow *to)
{
	struct ipv4 *ip4 = frame(skb) + ETH_HLEN;
	struct ipv6 *ip6 = frame(skb) + ETH_HLEN;
	u32 *ports4 = (void *)(ip4 + 1);
	u32 *ports6 = (void *)(ip6 + 1);

	if (!in_frame(skb, ports4 + 1))
		return false;
	if (!is_ipv6) {
		ip4->source = to->source.words[0];
		ip4->destination = to->destination.words[0];
		*ports4 = to->ports;
		return true;
	}
	if (!in_frame(skb, ports6 + 1))
		return false;
	ip6->source = to->source;
	ip6->destination = to->destination;
	*ports6 = to->ports;
	return true;
}

// translate replaces the addresses and ports of a parsed frame, and corrects its checksums.
INLINE bool translate(struct __sk_buff *skb, const struct flow *from, const struct flow *to)
{
	const u32 both_addresses = 2 * sizeof(struct address);
	u32 offset = ETH_HLEN + (from->is_ipv6 ? sizeof(struct ipv6) : sizeof(struct ipv4));
	u32 flags = 0;

	if (from->protocol == IPPROTO_TCP) {
		offset += __builtin_offsetof(struct tcp, checksum);
	} else {
		offset += __builtin_offsetof(struct udp, checksum);
		flags = BPF_F_MARK_MANGLED_0;
	}
	if (!write_flow(skb, from->is_ipv6, to))
		return false;

	u32 difference = bpf_csum_diff(from, both_addresses, to, both_addresses, 0);
	if (from->is_ipv6)
		bpf_csum_update(skb, difference);
	else if (bpf_l3_csum_replace(skb, ETH_HLEN + __builtin_offsetof(struct ipv4, checksum), 0, difference, 0) != 0)
		return false;
	if (bpf_l4_csum_replace(skb, offset, 0, difference, flags | BPF_F_PSEUDO_HDR) != 0)
		return false;
	return bpf_l4_csum_replace(skb, offset, from->ports, to->ports, flags | sizeof(to->ports)) == 0;
}

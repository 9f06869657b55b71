// The programs of the fast path. They decide nothing: for one second, they repeat what the normal path last did to a
// flow. The package comment of fastpath has the design.
//
// The object has no licence section, so the kernel refuses any helper that needs the GPL.

#include "packet.h"

enum {
	MAX_FLOWS = 16384,
	CANDIDATES = 1024,     // for each CPU
	REQUEST_PACKETS = 64,  // in one second; a slower flow would not repay its admission
	REQUEST_FRACTION = 20, // of a second, which a flow must have lasted
	// A notification can precede its change, so leases begin again only after a whole tick.
	QUIET_TICKS = 2,
};

// skb->tc_index carries the result of the ingress to the egress. The egress ignores a packet with 0.
enum {
	NOT_ADMITTED = 1,
	STAMPED = 0x8000, // the packet may renew a lease; the other bits are the tick of its arrival
	STAMP_MASK = 0x7fff,
};

// The agent sets the kernel's ticks (jiffies) per second.
volatile const u32 ticks_per_second;

// A lease is valid only if its packet has arrived at this tick or later.
volatile u64 valid_from;

// A path is what the normal path did to one packet.
struct path {
	u64 arrived; // the tick before netfilter and routing decided
	u32 in_link;
	u32 out_link;
	u32 size; // no larger packet is covered, so the path needs no MTU
	u32 mark;
	u32 priority;
	struct macs macs;
	u8 dscp;
	bool to_pod;
};

// The agent creates a lease without a path. Only the programs change it.
struct lease {
	struct bpf_spin_lock lock; // guards path and the counters
	bool closed;               // a SYN, FIN or RST has passed
	bool translated;
	struct flow out; // the flow after NAT
	struct path path;
	u64 packets;
	u64 bytes;
};

// leases has the admitted flows, as they arrive.
struct {
	NUMBER(type, BPF_MAP_TYPE_HASH);
	NUMBER(max_entries, MAX_FLOWS);
	NUMBER(map_flags, BPF_F_NO_PREALLOC);
	TYPE(key, struct flow);
	TYPE(value, struct lease);
} leases SEC(".maps");

// renewals leads from a flow after NAT to the key of its lease.
struct {
	NUMBER(type, BPF_MAP_TYPE_HASH);
	NUMBER(max_entries, MAX_FLOWS);
	NUMBER(map_flags, BPF_F_NO_PREALLOC);
	TYPE(key, struct flow);
	TYPE(value, struct flow);
} renewals SEC(".maps");

// A candidate counts the packets of one flow without a lease, for one second.
struct candidate {
	u32 hash;
	u32 first; // the tick of the first packet
	u32 packets;
	bool requested;
};

struct {
	NUMBER(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	NUMBER(max_entries, CANDIDATES);
	TYPE(key, u32);
	TYPE(value, struct candidate);
} candidates SEC(".maps");

// A request proposes a flow to the agent.
struct request {
	struct flow out;
	u32 in_link;
	u32 out_link;
};

struct {
	NUMBER(type, BPF_MAP_TYPE_RINGBUF);
	NUMBER(max_entries, 1 << 16);
	TYPE(value, struct request);
} requests SEC(".maps");

INLINE bool is_current(const struct path *path, u64 now)
{
	return path->arrived >= valid_from && now - path->arrived < ticks_per_second;
}

// covers compares the input link, so the packet inherits the source check. It compares the DSCP, so a flow whose DSCP
// a rule replaces stays on the normal path.
INLINE bool covers(const struct path *path, const struct packet *p, u32 link)
{
	return path->in_link == link && p->size <= path->size && p->dscp == path->dscp && p->ttl > 1;
}

SEC("tcx/ingress")
int causeway_fast(struct __sk_buff *skb)
{
	struct packet p = {};

	skb->tc_index = 0;
	if (skb->pkt_type != PACKET_HOST || skb->vlan_present || !parse(skb, &p))
		return TCX_NEXT;
	struct lease *lease = bpf_map_lookup_elem(&leases, &p.flow);
	if (!lease) {
		skb->tc_index = NOT_ADMITTED;
		return TCX_NEXT;
	}
	if (p.control)
		lease->closed = true;
	if (lease->closed)
		return TCX_NEXT;

	u64 now = bpf_jiffies64();
	bpf_spin_lock(&lease->lock);
	if (!is_current(&lease->path, now) || !covers(&lease->path, &p, skb->ifindex)) {
		bpf_spin_unlock(&lease->lock);
		skb->tc_index = STAMPED | (now & STAMP_MASK);
		return TCX_NEXT;
	}
	struct path path = lease->path;
	lease->packets++;
	lease->bytes += p.length;
	bpf_spin_unlock(&lease->lock);

	if (!route_frame(skb, p.flow.is_ipv6, &path.macs))
		return TCX_DROP;
	if (lease->translated && !translate(skb, &p.flow, &lease->out))
		return TCX_DROP;
	skb->mark = path.mark;
	skb->priority = path.priority;
	if (path.to_pod)
		return bpf_redirect_peer(path.out_link, 0);
	return bpf_redirect(path.out_link, 0);
}

// renew stores the path of a packet that has passed netfilter and routing. It finds a lease only if the packet was
// translated as the agent expects.
INLINE void renew(struct __sk_buff *skb, const struct packet *p, u32 stamp, bool to_pod)
{
	// The lease of a packet that IPsec has decrypted would also pass clear packets.
	struct bpf_xfrm_state state;
	if (bpf_skb_get_xfrm_state(skb, 0, &state, sizeof(state), 0) == 0)
		return;

	struct flow *key = bpf_map_lookup_elem(&renewals, &p->flow);
	if (!key)
		return;
	struct lease *lease = bpf_map_lookup_elem(&leases, key);
	struct macs *macs = frame(skb);
	if (!lease || !in_frame(skb, macs + 1))
		return;

	u64 now = bpf_jiffies64();
	struct path path = {
		.arrived = now - ((now - stamp) & STAMP_MASK),
		.in_link = skb->ingress_ifindex,
		.out_link = skb->ifindex,
		.size = p->size,
		.mark = to_pod ? 0 : skb->mark, // a veth link clears the mark
		.priority = to_pod ? 0 : skb->priority,
		.macs = *macs,
		.dscp = p->dscp,
		.to_pod = to_pod,
	};
	bpf_spin_lock(&lease->lock);
	lease->path = path;
	bpf_spin_unlock(&lease->lock);
}

INLINE u32 hash_flow(const struct flow *f)
{
	const u32 golden_ratio = 0x9e3779b1;
	u32 hash = f->ports + f->protocol;

#pragma unroll
	for (int i = 0; i < 4; i++)
		hash = (hash * golden_ratio + f->source.words[i]) * golden_ratio + f->destination.words[i];
	return (hash ^ hash >> 16) * golden_ratio;
}

// propose counts a packet without a lease, and sends a request for a busy flow. A flow keeps its candidate for the whole
// second, which limits the rate of requests.
INLINE void propose(struct __sk_buff *skb, const struct packet *p)
{
	u32 hash = hash_flow(&p->flow);
	u32 index = (hash >> 16) % CANDIDATES;
	struct candidate *c = bpf_map_lookup_elem(&candidates, &index);
	if (!c)
		return;

	u32 now = bpf_jiffies64();
	if (now - c->first >= ticks_per_second)
		*c = (struct candidate){.hash = hash, .first = now};
	if (c->hash != hash || c->requested)
		return;
	c->packets++;
	if (c->packets < REQUEST_PACKETS || now - c->first < ticks_per_second / REQUEST_FRACTION)
		return;
	c->requested = true;
	struct request request = {.out = p->flow, .in_link = skb->ingress_ifindex, .out_link = skb->ifindex};
	bpf_ringbuf_output(&requests, &request, sizeof(request), 0);
}

// learn handles a packet that the normal path forwards.
INLINE int learn(struct __sk_buff *skb, bool to_pod)
{
	struct packet p = {};
	u32 stamp = skb->tc_index;

	skb->tc_index = 0;
	if (stamp == 0 || !parse(skb, &p) || p.control)
		return TCX_NEXT;
	if (stamp & STAMPED)
		renew(skb, &p, stamp, to_pod);
	else
		propose(skb, &p);
	return TCX_NEXT;
}

SEC("tcx/egress")
int causeway_to_pod(struct __sk_buff *skb) { return learn(skb, true); }

SEC("tcx/egress")
int causeway_to_net(struct __sk_buff *skb) { return learn(skb, false); }

// causeway_revoke ends all leases. It is the filter of netlink sockets, so it runs while the kernel sends a notification.
SEC("socket")
int causeway_revoke(struct __sk_buff *skb)
{
	valid_from = bpf_jiffies64() + QUIET_TICKS;
	return 0; // nothing is queued
}

// Reads and changes the headers of a TCP or UDP packet, in both families and inside VXLAN over IPv4 (RFC 7348).
//
// Ethernet and IPv4 headers are written in place, which is faster than the helpers. An IPv6 header has no checksum that
// would cancel its change, so helpers write it, and update the sum that a network card has computed for the packet.
#pragma once

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/udp.h>
#include <stdbool.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#define INLINE static __always_inline

// The form that kernel/bpf/elf.ts reads.
struct map {
  __u32 type, key_size, value_size, entries_max, flags;
};

enum { ECN_MASK = 3, ECN_CAPABLE = 2, ECN_CONGESTED = 3 };
enum { TCP_FIN = 1, TCP_SYN = 2, TCP_RST = 4, TCP_ACK = 16 };
enum { IP_FRAGMENT_BITS = 0x3fff, IP_LENGTH_MAX = 0xffff };
// BPF_F_ADJ_ROOM_DECAP_…, which the headers of Debian 12 lack.
enum { DECAP_L3_IPV6 = 1 << 8 };
#ifndef DECAP_L4_UDP  // a test defines a flag that no kernel knows
#define DECAP_L4_UDP (1 << 10)
#endif

// The fields that NAT changes, in network order.
struct tuple {
  __u32 addresses[8];  // source, then destination; IPv4 uses the first two words
  union {
    __u32 ports;
    struct {
      __u16 source_port, destination_port;
    };
  };
};

// One direction of a connection, on one way into this node.
struct flow {
  struct tuple tuple;
  __u16 ethertype;
  __u16 protocol;
  __u32 link;
  __u32 sender;  // outer source address of a VXLAN packet, otherwise 0
} __attribute__((aligned(8)));

// The size of a key that names a direction on any way.
enum { DIRECTION_SIZE = offsetof(struct flow, link) };

struct packet {
  struct flow flow;
  __u32 length;    // from the IP header on
  __u32 segment;   // the same on the wire, where a GSO packet is cut into pieces
  __u32 payload;   // bytes after the TCP or UDP header
  __u32 sequence, acknowledgement;  // of TCP, in host order
  __u16 id;        // of IPv4
  __u8 ttl;
  __u8 tos;
  __u8 flags;          // of TCP
  bool changes_state;  // a TCP segment that conntrack must see
  bool needs_device;   // its envelope has a congestion mark, which the VXLAN device passes on
};

// The start of a TCP header, with its flags as one byte.
struct tcp_start {
  __u32 ports, sequence, acknowledgement;
  __u8 words, flags;
  __u16 window;
};

// Everything in front of the inner IP header of a VXLAN packet.
struct envelope {
  struct ethhdr ethernet;
  struct iphdr ip;
  struct udphdr udp;
  __u32 vxlan_flags, vxlan_id;
  struct ethhdr inner;
} __attribute__((packed, aligned(8)));

enum { PLAIN = ETH_HLEN, WRAPPED = sizeof(struct envelope), OVERHEAD = WRAPPED - PLAIN };

// In assembly, because clang may compute with these fields as 32-bit numbers, which the verifier refuses.
#define POINTER(skb, field)                                                                               \
  ({                                                                                                      \
    void *pointer;                                                                                        \
    asm volatile("%0 = *(u32 *)(%1 + %2)" : "=r"(pointer) : "r"(skb), "i"(offsetof(struct __sk_buff, field))); \
    pointer;                                                                                              \
  })

// The same, because clang may keep the address of this field in a register.
INLINE __u32 link_of(struct __sk_buff *skb) { return (__u64)POINTER(skb, ifindex); }

// Returns NULL if the packet is too short. Earlier pointers into the packet become invalid.
INLINE void *header_at(struct __sk_buff *skb, __u32 at, __u32 length) {
  if (POINTER(skb, data) + at + length > POINTER(skb, data_end)) bpf_skb_pull_data(skb, at + length);
  void *start = POINTER(skb, data) + at;
  return start + length <= POINTER(skb, data_end) ? start : NULL;
}

INLINE bool is_ipv4(const struct packet *packet) { return packet->flow.ethertype == bpf_htons(ETH_P_IP); }

INLINE bool is_tcp(const struct packet *packet) { return packet->flow.protocol == IPPROTO_TCP; }

INLINE __u32 ip_header_size(const struct packet *packet) {
  return is_ipv4(packet) ? sizeof(struct iphdr) : sizeof(struct ipv6hdr);
}

INLINE bool parse_ipv4(struct __sk_buff *skb, __u32 at, struct packet *packet) {
  const struct iphdr *ip = header_at(skb, at, sizeof *ip);
  if (!ip || ip->version != 4 || ip->ihl != 5 || ip->frag_off & bpf_htons(IP_FRAGMENT_BITS)) return false;
  __builtin_memcpy(packet->flow.tuple.addresses, &ip->saddr, 2 * sizeof ip->saddr);
  packet->flow.protocol = ip->protocol;
  packet->ttl = ip->ttl;
  packet->tos = ip->tos;
  packet->id = ip->id;
  if (!skb->gso_size) packet->payload = bpf_ntohs(ip->tot_len);  // without the padding of a short frame
  return bpf_ntohs(ip->tot_len) <= packet->length;
}

INLINE bool parse_ipv6(struct __sk_buff *skb, __u32 at, struct packet *packet) {
  const struct ipv6hdr *ip = header_at(skb, at, sizeof *ip);
  if (!ip || ip->version != 6) return false;
  __builtin_memcpy(packet->flow.tuple.addresses, &ip->saddr, 2 * sizeof ip->saddr);
  packet->flow.protocol = ip->nexthdr;
  packet->ttl = ip->hop_limit;
  packet->tos = ip->priority << 4 | ip->flow_lbl[0] >> 4;
  return sizeof *ip + bpf_ntohs(ip->payload_len) <= packet->length;
}

// Returns the length of the TCP or UDP header, or 0.
INLINE __u32 parse_transport(struct __sk_buff *skb, __u32 at, struct packet *packet) {
  if (packet->flow.protocol == IPPROTO_UDP) {
    const __u32 *ports = header_at(skb, at, sizeof(struct udphdr));
    if (!ports) return 0;
    packet->flow.tuple.ports = *ports;
    return sizeof(struct udphdr);
  }
  const struct tcp_start *tcp = is_tcp(packet) ? header_at(skb, at, sizeof *tcp) : NULL;
  if (!tcp) return 0;
  packet->flow.tuple.ports = tcp->ports;
  packet->sequence = bpf_ntohl(tcp->sequence);
  packet->acknowledgement = bpf_ntohl(tcp->acknowledgement);
  packet->flags = tcp->flags;
  packet->changes_state = (tcp->flags & (TCP_FIN | TCP_SYN | TCP_RST | TCP_ACK)) != TCP_ACK;
  return (tcp->words >> 4) * 4;
}

// Reads the IP packet at PLAIN or WRAPPED. Refuses other protocols, IP options, extension headers and fragments.
INLINE bool parse(struct __sk_buff *skb, __u32 at, struct packet *packet) {
  const __u16 *ethertype = header_at(skb, at - sizeof *ethertype, sizeof *ethertype);
  if (!ethertype) return false;
  *packet = (struct packet){.flow.ethertype = *ethertype, .length = skb->len - at, .payload = skb->len - at};
  __u32 network, transport;
  if (is_ipv4(packet) && parse_ipv4(skb, at, packet))
    network = sizeof(struct iphdr);
  else if (packet->flow.ethertype == bpf_htons(ETH_P_IPV6) && parse_ipv6(skb, at, packet))
    network = sizeof(struct ipv6hdr);
  else
    return false;
  transport = parse_transport(skb, at + network, packet);
  packet->payload -= network + transport;
  packet->segment = skb->gso_size ? network + transport + skb->gso_size : packet->length;
  return transport != 0;
}

// The functions below return 0, or a negative number after a failure.

// Writes the Ethernet header, or the whole envelope, in front of the IP header at PLAIN or WRAPPED.
INLINE long write_envelope(struct __sk_buff *skb, __u32 at, const struct envelope *envelope) {
  __u64 *words = header_at(skb, 0, at);
  if (!words) return -1;
  if (at == PLAIN) __builtin_memcpy((__u16 *)words, envelope, PLAIN);
  else __builtin_memcpy(words, envelope, WRAPPED);
  return 0;
}

INLINE __u16 fold(__u64 sum) {
  sum = (sum & 0xffff) + (sum >> 16);
  sum = (sum & 0xffff) + (sum >> 16);
  return sum + (sum >> 16);
}

// Decreases the TTL and sets the addresses. `difference` is that of the checksums of the new and the old addresses.
INLINE long write_ipv4(struct __sk_buff *skb, __u32 at, const struct tuple *to, __u32 difference) {
  struct iphdr *ip = header_at(skb, at, sizeof *ip);
  if (!ip) return -1;
  ip->ttl--;
  ip->saddr = to->addresses[0];
  ip->daddr = to->addresses[1];
  ip->check = ~fold((__u64)difference + (__u16)~ip->check + (__u16)~bpf_htons(0x0100));  // RFC 1624
  return 0;
}

INLINE long write_ipv6(struct __sk_buff *skb, __u32 at, const struct packet *packet, const struct tuple *to) {
  struct {
    __u16 padding;
    __u8 protocol, ttl;
    __u32 addresses[8];
  } fields = {.protocol = packet->flow.protocol, .ttl = packet->ttl - 1};
  __builtin_memcpy(fields.addresses, to->addresses, sizeof fields.addresses);
  __u32 start = offsetof(struct ipv6hdr, nexthdr);
  return bpf_skb_store_bytes(skb, at + start, &fields.protocol, sizeof(struct ipv6hdr) - start, BPF_F_RECOMPUTE_CSUM);
}

// Sets the ports, and adapts the checksum of TCP or UDP to them and to the addresses.
INLINE long write_transport(struct __sk_buff *skb, __u32 at, const struct packet *packet, const struct tuple *to, __u32 difference) {
  __u32 transport = at + ip_header_size(packet);
  __u32 checksum = transport + (is_tcp(packet) ? sizeof(struct tcp_start) : offsetof(struct udphdr, check));
  __u64 keeps_zero = is_tcp(packet) ? 0 : BPF_F_MARK_MANGLED_0;
  long error = bpf_l4_csum_replace(skb, checksum, 0, difference, keeps_zero | BPF_F_PSEUDO_HDR);
  if (error || to->ports == packet->flow.tuple.ports) return error;
  return bpf_l4_csum_replace(skb, checksum, packet->flow.tuple.ports, to->ports, keeps_zero | sizeof to->ports)
             ?: bpf_skb_store_bytes(skb, transport, &to->ports, sizeof to->ports, 0);
}

// Makes room for an envelope. After a failure the packet is unchanged.
INLINE long grow(struct __sk_buff *skb, const struct packet *packet) {
  if (packet->length + OVERHEAD > IP_LENGTH_MAX) return -1;
  return bpf_skb_adjust_room(skb, OVERHEAD, BPF_ADJ_ROOM_MAC,
                             BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_ENCAP_L3_IPV4 | BPF_F_ADJ_ROOM_ENCAP_L4_UDP |
                                 BPF_F_ADJ_ROOM_ENCAP_L2_ETH | BPF_F_ADJ_ROOM_ENCAP_L2(ETH_HLEN));
}

// Removes an envelope, except for its first Ethernet header. After a failure the packet is unchanged.
INLINE long shrink(struct __sk_buff *skb, const struct packet *packet) {
  __u64 flags = BPF_F_ADJ_ROOM_FIXED_GSO | (is_ipv4(packet) ? 0 : DECAP_L3_IPV6);
  if (!skb->gso_size) return bpf_skb_adjust_room(skb, -OVERHEAD, BPF_ADJ_ROOM_MAC, flags);
  // A GSO packet should stop calling itself a tunnel packet, but Linux up to 6.18 refuses the flag for that. TCP takes
  // such a packet all the same. UDP has to cut it into datagrams, and drops it, so it takes the normal path there.
  long error = bpf_skb_adjust_room(skb, -OVERHEAD, BPF_ADJ_ROOM_MAC, flags | DECAP_L4_UDP);
  return error && is_tcp(packet) ? bpf_skb_adjust_room(skb, -OVERHEAD, BPF_ADJ_ROOM_MAC, flags) : error;
}

// Adapts the envelope of an earlier packet of the flow to this one. The UDP checksum is 0, as RFC 7348 recommends: BPF
// cannot ask Linux to compute it for the pieces of a GSO packet.
INLINE void address(struct envelope *envelope, const struct packet *packet) {
  __u8 ecn = packet->tos & ECN_MASK;
  envelope->ip.tos = (envelope->ip.tos & ~ECN_MASK) | (ecn == ECN_CONGESTED ? ECN_CAPABLE : ecn);  // as Linux does
  envelope->ip.tot_len = bpf_htons(packet->length + OVERHEAD);
  envelope->ip.id = packet->id ?: bpf_get_prandom_u32();
  envelope->ip.check = 0;
  envelope->udp.len = bpf_htons(packet->length + OVERHEAD - sizeof(struct iphdr));
  envelope->udp.check = 0;
  const __u16 *words = (void *)envelope + offsetof(struct envelope, ip);
  __u32 sum = 0;
#pragma unroll
  for (__u32 i = 0; i < sizeof(struct iphdr) / 2; i++) sum += words[i];
  envelope->ip.check = ~fold(sum);
}

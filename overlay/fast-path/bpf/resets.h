// Lets conntrack close a connection that ends by a reset.
//
// Conntrack misses the cached packets, so it cannot tell a true reset from a stray one, and would keep the entry for five
// days. This file follows the sequence numbers instead. Before a reset with the exact number (RFC 5961 section 3), it shows
// conntrack a FIN, after which every reset counts. Other resets are left to conntrack, so a gap in the map can keep an
// entry, but never ends a connection.
//
// Linux up to 6.18 shortens an entry's life to ten seconds even for a reset that it rejects, and an idle connection would
// then lose its translation. So conntrack is shown an ACK behind each stray reset, which restores the timeout.
//
// Cost: one more lookup per TCP packet. Source: nf_conntrack_tcp_packet() in net/netfilter/nf_conntrack_proto_tcp.c.
#pragma once

#include "packet.h"

enum {
  FOR_CONNTRACK = 0x72730001,     // the priority of a packet that nftables drops as soon as conntrack has seen it
  QUEUED_FOR_CONNTRACK = 0x7273,  // the `tc_index` of a packet that gets this priority when it arrives
  SEQUENCES_MAX = 65536,
  ADVANCE_MAX = 1 << 26,  // a segment that is further ahead is a stray one
};

// The next sequence number of each direction of a connection. A client's SYN counts only once the handshake is complete.
struct map sequences SEC("maps") = {BPF_MAP_TYPE_LRU_HASH, sizeof(struct flow), sizeof(__u32), SEQUENCES_MAX};

// Inverts bits in a word of the TCP header.
INLINE long invert(struct __sk_buff *skb, const struct packet *packet, __u32 offset, __u32 bits) {
  __u32 at = skb->len - packet->length + (is_ipv4(packet) ? sizeof(struct iphdr) : sizeof(struct ipv6hdr)), old;
  if (bpf_skb_load_bytes(skb, at + offset, &old, sizeof old)) return -1;
  __u32 new = old ^ bpf_htonl(bits);
  return bpf_l4_csum_replace(skb, at + sizeof(struct tcp_start), old, new, sizeof new)
             ?: bpf_skb_store_bytes(skb, at + offset, &new, sizeof new, 0);
}

// Turns a reset into a segment with other flags, and at a second call back again. Its number moves out of every window, so
// the receiver would ignore it if the rule that drops it were missing.
INLINE long disguise(struct __sk_buff *skb, const struct packet *reset, __u8 flags, __u32 next) {
  return invert(skb, reset, offsetof(struct tcp_start, sequence), bpf_ntohl(reset->sequence) ^ next ^ 1u << 31)
             ?: invert(skb, reset, offsetof(struct tcp_start, words), (reset->flags ^ flags) << 16);
}

// Queues a copy of the reset behind this packet, which becomes the FIN.
INLINE void put_fin_first(struct __sk_buff *skb, const struct packet *reset, __u32 next) {
  if (bpf_clone_redirect(skb, skb->ifindex, BPF_F_INGRESS)) return;
  skb->priority = FOR_CONNTRACK;
  disguise(skb, reset, TCP_FIN | TCP_ACK, next);
}

// The copy arrives like any packet, and Linux clears its priority on the way.
INLINE void put_ack_behind(struct __sk_buff *skb, const struct packet *reset, __u32 next) {
  if (disguise(skb, reset, TCP_ACK, next)) return;
  skb->tc_index = QUEUED_FOR_CONNTRACK;
  bpf_clone_redirect(skb, skb->ifindex, BPF_F_INGRESS);
  skb->tc_index = 0;
  disguise(skb, reset, TCP_ACK, next);
}

// Must see every TCP packet that arrives, except for bare ACKs. Returns true for the second and third packet of a handshake.
INLINE bool follow_sequence(struct __sk_buff *skb, const struct packet *packet, bool has_step) {
  const struct flow *flow = &packet->flow;
  __u8 kind = packet->flags & (TCP_SYN | TCP_ACK | TCP_FIN | TCP_RST);
  bool opens = kind & TCP_SYN, accepts = kind == (TCP_SYN | TCP_ACK);
  __u32 sequence = bpf_ntohl(packet->sequence), end = sequence + packet->payload + accepts;
  __u32 *next = opens ? NULL : bpf_map_lookup_elem(&sequences, flow);
  if (kind & TCP_RST) {
    if (!next) return false;
    __u32 expected = *next;
    if (expected != sequence) put_ack_behind(skb, packet, expected);
    // The copy arrives here too, and finds no entry.
    else if (bpf_map_delete_elem(&sequences, flow) == 0) put_fin_first(skb, packet, expected);
  } else if (kind & TCP_FIN) {
    if (next) bpf_map_delete_elem(&sequences, flow);
  } else if (next) {
    bool completes = sequence == *next + 1;
    if (end - *next < ADVANCE_MAX) *next = end;
    return completes && !packet->changes_state;
  } else if (opens || packet->payload || has_step) {
    // Not for every packet: the last ACK of each connection would leave an entry behind.
    bpf_map_update_elem(&sequences, flow, &end, BPF_ANY);
  }
  return accepts;
}

// Lets conntrack close a connection that ends by a reset.
//
// Conntrack misses the cached packets, so it cannot tell a true reset from a stray one, and would keep the entry for five
// days. This file follows the sequence numbers instead. Before a reset with the exact number (RFC 5961 section 3), it shows
// conntrack a FIN, after which every reset counts. Other resets are left to conntrack, so a gap in the map can keep an
// entry, but never ends a connection.
//
// Cost: one more lookup per TCP packet. Source: nf_conntrack_tcp_packet() in net/netfilter/nf_conntrack_proto_tcp.c.
#pragma once

#include "packet.h"

enum {
  FOR_CONNTRACK = 0x72730001,  // the priority of a packet that nftables drops as soon as conntrack has seen it
  SEQUENCES_MAX = 65536,
  ADVANCE_MAX = 1 << 26,  // a segment that is further ahead is a stray one
};

// The next sequence number of each direction of a connection.
struct map sequences SEC("maps") = {BPF_MAP_TYPE_LRU_HASH, sizeof(struct flow), sizeof(__u32), SEQUENCES_MAX};

// Inverts bits in a word of the TCP header.
INLINE long invert(struct __sk_buff *skb, const struct packet *packet, __u32 offset, __u32 bits) {
  __u32 at = skb->len - packet->length + (is_ipv4(packet) ? sizeof(struct iphdr) : sizeof(struct ipv6hdr)), old;
  if (bpf_skb_load_bytes(skb, at + offset, &old, sizeof old)) return -1;
  __u32 new = old ^ bpf_htonl(bits);
  return bpf_l4_csum_replace(skb, at + sizeof(struct tcp_start), old, new, sizeof new)
             ?: bpf_skb_store_bytes(skb, at + offset, &new, sizeof new, 0);
}

// Queues a copy of the reset behind this packet, which becomes the FIN. Its number moves out of every window, so the
// receiver would ignore it if the rule that drops it were missing.
INLINE void put_fin_first(struct __sk_buff *skb, const struct packet *packet) {
  if (bpf_clone_redirect(skb, skb->ifindex, BPF_F_INGRESS)) return;
  skb->priority = FOR_CONNTRACK;
  if (invert(skb, packet, offsetof(struct tcp_start, sequence), 1u << 31)) return;
  invert(skb, packet, offsetof(struct tcp_start, words), (packet->flags ^ (TCP_FIN | TCP_ACK)) << 16);
}

// Must see every TCP packet that arrives, except for bare ACKs.
INLINE void follow_sequence(struct __sk_buff *skb, const struct packet *packet, bool has_step) {
  const struct flow *flow = &packet->flow;
  bool opens = packet->flags & TCP_SYN;
  __u32 sequence = bpf_ntohl(packet->sequence), end = sequence + packet->payload + opens;
  __u32 *next = opens ? NULL : bpf_map_lookup_elem(&sequences, flow);
  if (packet->flags & TCP_RST) {
    // The copy arrives here too, and finds no entry.
    if (next && *next == sequence && bpf_map_delete_elem(&sequences, flow) == 0) put_fin_first(skb, packet);
  } else if (packet->flags & TCP_FIN) {
    if (next) bpf_map_delete_elem(&sequences, flow);
  } else if (next) {
    if (end - *next < ADVANCE_MAX) *next = end;
  } else if (end != sequence || has_step) {
    // Not for every packet: the last ACK of each connection would leave an entry behind.
    bpf_map_update_elem(&sequences, flow, &end, BPF_ANY);
  }
}

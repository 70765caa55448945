// Segments that only conntrack gets to see: a rule drops them right behind it (table.ts). connections.h decides when
// conntrack needs one.
//
// BPF cannot create a packet, so each segment is a copy of a real one, queued on the same link and rewritten.
//
// Source: nf_conntrack_tcp_packet() and tcp_in_window() in net/netfilter/nf_conntrack_proto_tcp.c.
#pragma once

#include "steps.h"

enum { TO_A_GROUP = 2 };  // PACKET_MULTICAST

enum {
  FOR_CONNTRACK = 0x72730001,  // the priority by which the rule knows such a segment
  // Linux clears the priority of a queued copy, but keeps its `tc_index`.
  QUEUED_AS_IS = 0x7273,
  QUEUED_FOR_ANSWER = 0x7274,
};

// Inverts bits in a word of the TCP header.
INLINE long invert(struct __sk_buff *skb, const struct packet *packet, __u32 offset, __u32 bits) {
  __u32 at = skb->len - packet->length + ip_header_size(packet), old;
  if (bpf_skb_load_bytes(skb, at + offset, &old, sizeof old)) return -1;
  __u32 new = old ^ bpf_htonl(bits);
  return bpf_l4_csum_replace(skb, at + sizeof(struct tcp_start), old, new, sizeof new)
             ?: bpf_skb_store_bytes(skb, at + offset, &new, sizeof new, 0);
}

INLINE void queue_copy(struct __sk_buff *skb, __u16 purpose) {
  skb->tc_index = purpose;
  bpf_clone_redirect(skb, link_of(skb), BPF_F_INGRESS);
  skb->tc_index = 0;
}

// Turns a reset into a segment with other flags, and at a second call back again. Its number moves out of every window, so
// the receiver would ignore it if the rule that drops it were missing.
INLINE long disguise(struct __sk_buff *skb, const struct packet *reset, __u8 flags, __u32 next) {
  return invert(skb, reset, offsetof(struct tcp_start, sequence), reset->sequence ^ next ^ 1u << 31)
             ?: invert(skb, reset, offsetof(struct tcp_start, words), (reset->flags ^ flags) << 16);
}

// After a FIN, conntrack accepts every reset. This packet becomes the FIN, and a copy of the reset follows.
INLINE void put_fin_first(struct __sk_buff *skb, const struct packet *reset, __u32 next) {
  if (bpf_clone_redirect(skb, link_of(skb), BPF_F_INGRESS)) return;
  skb->priority = FOR_CONNTRACK;
  disguise(skb, reset, TCP_FIN | TCP_ACK, next);
}

// With `be_liberal`, even a stray reset shortens the timeout of its entry. An ACK restores it.
INLINE void put_ack_behind(struct __sk_buff *skb, const struct packet *reset, __u32 next) {
  if (disguise(skb, reset, TCP_ACK, next)) return;
  queue_copy(skb, QUEUED_AS_IS);
  disguise(skb, reset, TCP_ACK, next);
}

// Sets the direction of the answers to packets that leave with `tuple`.
INLINE void reverse(struct flow *key, const struct tuple *tuple, __u16 ethertype) {
  *key = (struct flow){.ethertype = ethertype, .protocol = IPPROTO_TCP};
  key->tuple.source_port = tuple->destination_port;
  key->tuple.destination_port = tuple->source_port;
  if (ethertype == bpf_htons(ETH_P_IP)) {
    key->tuple.addresses[0] = tuple->addresses[1];
    key->tuple.addresses[1] = tuple->addresses[0];
  } else {
    __builtin_memcpy(key->tuple.addresses, tuple->addresses + 4, sizeof(struct in6_addr));
    __builtin_memcpy(key->tuple.addresses + 4, tuple->addresses, sizeof(struct in6_addr));
  }
}

// Turns the copy of a segment that has just left into the answer that acknowledges it, with an open window. The options
// become payload, because conntrack would read their SACK blocks. All payload lies before the peer's next byte.
// The sender would believe this ACK, so it gets a type that Linux never forwards, even if the rule misses it.
INLINE int turn_into_answer(struct __sk_buff *skb) {
  struct packet sent;
  struct tcp_start old;
  if (!parse(skb, PLAIN, &sent) || !is_tcp(&sent)) return DROP;
  __u32 at = PLAIN + ip_header_size(&sent);
  if (bpf_skb_load_bytes(skb, at, &old, sizeof old)) return DROP;
  struct flow back;
  reverse(&back, &sent.flow.tuple, sent.flow.ethertype);
  enum { HEADER_WORDS = 5 };
  __u32 rest = sent.payload + ((old.words >> 4) - HEADER_WORDS) * 4;
  __u32 numbers = sent.sequence ^ (sent.acknowledgement - rest), acknowledgement = sent.acknowledgement ^ (sent.sequence + sent.payload);
  __u32 control = (old.words ^ HEADER_WORDS << 4) << 24 | (old.flags ^ TCP_ACK) << 16 | (__u16)~bpf_ntohs(old.window);
  // Swapped fields leave all checksums as they are.
  long error = is_ipv4(&sent) ? bpf_skb_store_bytes(skb, PLAIN + offsetof(struct iphdr, saddr), back.tuple.addresses, 2 * sizeof(__u32), 0)
                              : bpf_skb_store_bytes(skb, PLAIN + offsetof(struct ipv6hdr, saddr), back.tuple.addresses, sizeof back.tuple.addresses, 0);
  error = error ?: bpf_skb_store_bytes(skb, at, &back.tuple.ports, sizeof back.tuple.ports, 0)
                ?: invert(skb, &sent, offsetof(struct tcp_start, sequence), numbers)
                ?: invert(skb, &sent, offsetof(struct tcp_start, acknowledgement), acknowledgement)
                ?: invert(skb, &sent, offsetof(struct tcp_start, words), control)
                ?: bpf_skb_change_type(skb, TO_A_GROUP);
  skb->priority = FOR_CONNTRACK;
  return error ? DROP : NEXT;
}

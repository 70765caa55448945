// Spares short connections the outer half of VXLAN: a route, all hooks of netfilter and a new conntrack entry at each node.
// The packet inside still takes the normal path on both nodes, or the step of its own flow.
//
// What Linux does to the outer packet depends only on the other node and its MAC address. So the step of any flow also yields a step for that
// node, under a key without a protocol. A packet that took a shortcut records none, so only Linux renews these steps.
//
// Source: udp_flow_src_port() in include/net/udp.h.
#pragma once

#include "steps.h"

// Fits every path together with its envelope, because Linux accepts no path MTU below 552.
enum { ALWAYS_FITS = 552 - OVERHEAD };

// The step of a node that a packet has used.
struct shortcut {
  __u64 expires_ns;
  __u32 link;  // by which a wrapped packet leaves
};

// `inner` is the Ethernet header of a packet on the VXLAN device.
INLINE void key_towards(struct flow *key, const struct ethhdr *inner) {
  *key = (struct flow){.ethertype = inner->h_proto};
  __builtin_memcpy((__u16 *)key->tuple.addresses, inner->h_dest, ETH_ALEN);
}

// `mac` is the source of the inner frame. nftables ties it to the sender (nft/tenant-machines.ts).
INLINE void key_from(struct flow *key, const struct flow *flow, const __u16 *mac) {
  *key = (struct flow){.link = flow->link, .sender = flow->sender};
  __builtin_memcpy((__u16 *)key->tuple.addresses, mac, ETH_ALEN);
}

// All packets of a flow must have one outer port, or routers and network cards would spread and reorder them.
INLINE __u16 source_port(__u32 hash, __u32 port_count, const struct settings *now) {
  hash ^= hash << 16;
  return bpf_htons(((__u64)hash * port_count >> 32) + now->source_port_min);
}

// Some kernels leave out the last port of the range. Returns 0 unless the port that Linux chose shows what this one does.
INLINE __u32 port_count_of(__u16 chosen, __u32 hash, const struct settings *now) {
  __u32 fewer = now->source_port_max - now->source_port_min;
  bool is_fewer = chosen == source_port(hash, fewer, now), is_all = chosen == source_port(hash, fewer + 1, now);
  return is_fewer == is_all ? 0 : fewer + is_all;
}

// `step` was just recorded for `flow`, whose packet had `hash` on the VXLAN device, or came from `mac`.
INLINE void record_tunnel(const struct flow *flow, struct step *step, __u32 hash, const __u16 *mac,
                          const struct settings *now) {
  struct flow key;
  step->port_count = step->wraps ? port_count_of(step->envelope.udp.source, hash, now) : 0;
  if (flow->sender) key_from(&key, flow, mac);
  else if (step->port_count) key_towards(&key, &step->envelope.inner);
  else return;
  write_step(&key, step);
}

INLINE bool find_step(struct step *step, const struct flow *key, const struct settings *now) {
  const struct step *stored = bpf_map_lookup_elem(&steps, key);
  return stored && read_step(step, stored, key, now);
}

// Takes a packet that is about to enter the VXLAN device.
INLINE int wrap(struct __sk_buff *skb, struct shortcut *taken, const struct settings *now) {
  if (skb->len > PLAIN + ALWAYS_FITS || skb->gso_size || skb->mark || skb->priority || !skb->ingress_ifindex) return NEXT;
  struct packet packet;
  if (!parse(skb, PLAIN, &packet) || !is_tcp(&packet)) return NEXT;
  const struct ethhdr *inner = header_at(skb, 0, sizeof *inner);
  if (!inner) return NEXT;
  struct step step;
  // The flow itself is not needed any more, and the stack has no room for another key.
  key_towards(&packet.flow, inner);
  __u32 hash = bpf_get_hash_recalc(skb);
  if (!hash || !find_step(&step, &packet.flow, now) || grow(skb, &packet)) return NEXT;
  step.envelope.udp.source = source_port(hash, step.port_count, now);
  address(&step.envelope, &packet);
  *taken = (struct shortcut){step.expires_ns, step.link};
  return write_envelope(skb, WRAPPED, &step.envelope) ? DROP : bpf_redirect(step.link, 0);
}

// Takes a packet from the underlay, and lets it arrive on the VXLAN device. `step` is only room to work in.
INLINE int unwrap(struct __sk_buff *skb, const struct packet *packet, struct step *step, const struct settings *now) {
  // A reset must stay behind the FIN that conntrack.h puts before it.
  if (!packet->flow.sender || !is_tcp(packet) || packet->flags & TCP_RST || packet->needs_device || skb->gso_size)
    return NEXT;
  const struct ethhdr *inner = header_at(skb, offsetof(struct envelope, inner), sizeof *inner);
  if (!inner) return NEXT;
  struct flow key;
  key_from(&key, &packet->flow, (const __u16 *)inner->h_source);
  if (!find_step(step, &key, now)) return NEXT;
  if (bpf_skb_load_bytes(skb, offsetof(struct envelope, inner), &step->envelope.ethernet, ETH_HLEN) || shrink(skb, packet))
    return NEXT;
  return write_envelope(skb, PLAIN, &step->envelope) ? DROP : bpf_redirect(now->tunnel_link, BPF_F_INGRESS);
}

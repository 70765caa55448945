// A cache of forwarded flows that knows nothing of routes, policies or NAT. `arrive` notes a packet, Linux forwards it,
// and `leave` records what Linux did. For one second, `arrive` does the same to the next packets of that flow.
//
//   link ─ arrive ─┬─ conntrack, nftables, routing ─ leave ─ [VXLAN device ─ leave] ─ link
//                  └─────────────────────── recorded step ─────────────────────────────┘
//
// Invariants:
// - A step repeats a verdict of the normal path: for the same link, VXLAN sender, addresses, ports, TTL and DSCP, and for
//   a packet that is no longer, or that fits every path. So Linux still creates all ICMP errors and fragments.
// - Only nftables offers a flow (table.ts). The marks of a packet count only on the link where `arrive` has reset them.
// - TCP flows are learned from their handshake, so a short connection gains too. Its FINs remove the steps again.
// - Packets that take the normal path may skip the VXLAN device, and nothing else (tunnels.h).
//
// `npm run generate` compiles this file. flow-cache.ts reads `struct counts`.
#include "packet.h"
#include "resets.h"
#include "steps.h"
#include "tunnels.h"

enum { TO_THIS_HOST = 0 };  // PACKET_HOST
enum { VXLAN_HAS_ID = 0x08000000 };

enum {
  OFFERED = 0x72730000,  // the priority by which nftables offers a packet's flow
  SAMPLE = 32,         // one in so many packets of unknown flows is noted, so too many flows do not thrash the cache
  SAMPLE_EMPTY = 128,  // the same without payload, such as the last ACK of a connection
  NOTES_MAX = 64,      // per CPU; the VXLAN device queues that many packets between `arrive` and `leave`
  TOKEN_BIT = 0x8000,  // set in every `tc_index` that refers to a note
};

// A packet on the normal path, as it arrived.
struct note {
  struct packet packet;
  struct shortcut borrowed;  // if it has skipped the VXLAN device; its own step must not outlive that of the node
  __u32 generation;
  __u32 hash;  // on the VXLAN device
  __u16 token;
  bool is_handshake, is_in_tunnel;
};

struct notes {
  __u32 count;
  struct note each[NOTES_MAX];
};

// Packets of offered flows.
struct counts {
  __u64 hits, misses;
};

struct map notes SEC("maps") = {BPF_MAP_TYPE_PERCPU_ARRAY, sizeof(__u32), sizeof(struct notes), 1};
struct map counts SEC("maps") = {BPF_MAP_TYPE_PERCPU_ARRAY, sizeof(__u32), sizeof(struct counts), 1};
struct map settings SEC("maps") = {BPF_MAP_TYPE_ARRAY, sizeof(__u32), sizeof(struct settings), 1};

// Lets a test tell whether the object belongs to the source, whichever compiler is installed.
const char built_from[] SEC("origin") = "source " SOURCE_HASH ", clang " __clang_version__;

INLINE void *only_value(struct map *map) {
  __u32 first = 0;
  return bpf_map_lookup_elem(map, &first);
}

// True for a packet of the fabric's VXLAN, in either direction. `outer` was parsed at PLAIN.
INLINE bool is_wrapped(struct __sk_buff *skb, const struct packet *outer, const struct settings *now) {
  if (!is_ipv4(outer) || outer->flow.protocol != IPPROTO_UDP || outer->flow.tuple.destination_port != now->tunnel_port)
    return false;
  const __u32 *vxlan = header_at(skb, offsetof(struct envelope, vxlan_flags), 2 * sizeof *vxlan);
  return vxlan && vxlan[0] == bpf_htonl(VXLAN_HAS_ID) && vxlan[1] == now->tunnel_id;
}

// Parses the packet that Linux would forward: the inner one of a VXLAN packet for this node.
INLINE bool parse_arrival(struct __sk_buff *skb, struct packet *packet, const struct settings *now) {
  if (skb->pkt_type != TO_THIS_HOST || skb->vlan_present || !parse(skb, PLAIN, packet)) return false;
  const __u32 *addresses = packet->flow.tuple.addresses;
  if (addresses[1] == now->tunnel_address && is_wrapped(skb, packet, now)) {
    __u32 sender = addresses[0];
    // The VXLAN device passes a congestion mark on to the inner packet.
    if (!sender || (packet->tos & ECN_MASK) == ECN_CONGESTED || !parse(skb, WRAPPED, packet)) return false;
    packet->flow.sender = sender;
  }
  packet->flow.link = skb->ifindex;
  return true;
}

INLINE bool applies_to(const struct step *step, const struct packet *packet) {
  return packet->segment <= step->segment_max && packet->ttl == step->ttl && (packet->tos & ~ECN_MASK) == step->dscp;
}

INLINE long rewrite(struct __sk_buff *skb, __u32 at, const struct packet *packet, const struct step *step) {
  const struct tuple *to = &step->tuple;
  long error = write_envelope(skb, at, &step->envelope)
                   ?: is_ipv4(packet) ? write_ipv4(skb, at, to, step->address_difference) : write_ipv6(skb, at, packet, to);
  return error || !step->translates ? error : write_transport(skb, at, packet, to, step->address_difference);
}

// The size changes first: if Linux refuses that, the packet can still take the normal path.
INLINE int repeat(struct __sk_buff *skb, const struct packet *packet, struct step *step) {
  if (step->wraps) {
    if (grow(skb, packet)) return NEXT;
    address(&step->envelope, packet);
    if (rewrite(skb, WRAPPED, packet, step)) return DROP;
  } else {
    if (packet->flow.sender && shrink(skb, packet)) return NEXT;
    if (rewrite(skb, PLAIN, packet, step)) return DROP;
  }
  struct counts *count = only_value(&counts);
  if (count) count->hits++;
  // Not bpf_redirect_peer, which would skip the link's queue and hide the packet from tcpdump.
  return bpf_redirect(step->link, 0);
}

INLINE struct note *take_note(struct __sk_buff *skb, const struct packet *packet, const struct settings *now) {
  struct notes *all = only_value(&notes);
  if (!all) return NULL;
  __u16 token = ++all->count | TOKEN_BIT;
  struct note *note = &all->each[token % NOTES_MAX];
  *note = (struct note){*packet, .generation = now->generation, .token = token};
  skb->tc_index = token;
  return note;
}

SEC("arrive") int heddle_arrive(struct __sk_buff *skb) {
  bool is_for_conntrack = skb->tc_index == QUEUED_FOR_CONNTRACK;
  skb->tc_index = 0;
  if (is_for_conntrack) {
    skb->priority = FOR_CONNTRACK;
    return NEXT;
  }
  if (skb->priority == OFFERED) skb->priority = 0;

  struct packet packet;
  const struct settings *now = only_value(&settings);
  if (!now || !parse_arrival(skb, &packet, now)) return NEXT;

  const struct step *stored = bpf_map_lookup_elem(&steps, &packet.flow);
  struct step step;
  bool is_hit = stored && !packet.changes_state && read_step(&step, stored, &packet.flow, now) && applies_to(&step, &packet);
  // The bare ACKs of a cached flow move no sequence number.
  bool is_followed = packet.flow.protocol == IPPROTO_TCP && (packet.payload || !is_hit);
  bool is_handshake = is_followed && follow_sequence(skb, &packet, stored != NULL);
  if (is_hit) return repeat(skb, &packet, &step);
  if (packet.changes_state && stored) bpf_map_delete_elem(&steps, &packet.flow);
  bool is_noted = is_handshake || (!packet.changes_state &&
                                   (stored || bpf_get_prandom_u32() % (packet.payload ? SAMPLE : SAMPLE_EMPTY) == 0));
  struct note *note = is_noted ? take_note(skb, &packet, now) : NULL;
  if (note && !is_handshake) return NEXT;
  int verdict = unwrap(skb, &packet, &step, now);
  if (note) {
    note->is_handshake = true;
    if (verdict != NEXT) note->borrowed.expires_ns = step.expires_ns;
  }
  return verdict;
}

// Returns the note of this very packet. A token proves nothing by itself: the packet may come from a link without `arrive`.
INLINE struct note *note_of(struct __sk_buff *skb, __u16 token, const struct settings *now) {
  struct notes *all = only_value(&notes);
  if (!all) return NULL;
  struct note *note = &all->each[token % NOTES_MAX];
  const struct flow *flow = &note->packet.flow;
  // A tunnel clears the incoming link of the packets that it sends.
  __u32 link = note->is_in_tunnel ? 0 : flow->sender ? now->tunnel_link : flow->link;
  return note->token == token && skb->ingress_ifindex == link ? note : NULL;
}

// True if a step can express the difference.
INLINE bool is_forwarded(const struct packet *before, const struct packet *after) {
  return after->flow.ethertype == before->flow.ethertype && after->flow.protocol == before->flow.protocol &&
         after->segment == before->segment && after->sequence == before->sequence && after->tos == before->tos &&
         after->ttl == before->ttl - 1;
}

INLINE bool record(struct __sk_buff *skb, __u32 at, struct note *note, const struct settings *now) {
  struct packet *before = &note->packet, after;
  if (!parse(skb, at, &after) || !is_forwarded(before, &after)) return false;
  struct step step = {
      .expires_ns = note->borrowed.expires_ns ?: bpf_ktime_get_coarse_ns() + STEP_LIFE_NS,
      .generation = note->generation,
      .link = note->borrowed.link ?: skb->ifindex,
      .segment_max = before->segment < ALWAYS_FITS ? ALWAYS_FITS : before->segment,
      .tuple = after.flow.tuple,
      .ttl = before->ttl,
      .dscp = before->tos & ~ECN_MASK,
      .wraps = at == WRAPPED,
  };
  __u32 *old = before->flow.tuple.addresses, *new = after.flow.tuple.addresses;
  __u32 changed = before->flow.tuple.ports ^ after.flow.tuple.ports;
#pragma unroll
  for (__u32 i = 0; i < sizeof step.tuple.addresses / sizeof *old; i++) changed |= old[i] ^ new[i];
  step.translates = changed != 0;
  step.address_difference = bpf_csum_diff(old, sizeof step.tuple.addresses, new, sizeof step.tuple.addresses, 0);
  if (bpf_skb_load_bytes(skb, 0, &step.envelope, at)) return false;
  if (!write_step(&before->flow, &step)) return false;
  if (!note->borrowed.expires_ns) record_tunnel(&before->flow, &step, note->hash, now);
  return true;
}

// A packet for another node passes twice. The step that leads to the VXLAN device is right for any underlay. Over plain
// IPv4, the second pass replaces it with one that also skips the device.
INLINE void learn(struct __sk_buff *skb, struct note *note, const struct settings *now) {
  __u16 token = note->token;
  note->token = 0;
  if (note->is_in_tunnel || note->borrowed.link) {
    struct packet outer;
    if (parse(skb, PLAIN, &outer) && is_wrapped(skb, &outer, now)) record(skb, WRAPPED, note, now);
  } else if (record(skb, PLAIN, note, now) && skb->ifindex == now->tunnel_link && !note->packet.flow.sender) {
    note->is_in_tunnel = true;
    note->hash = bpf_get_hash_recalc(skb);
    note->token = token;
    skb->tc_index = token;
    skb->priority = OFFERED;
  }
}

SEC("leave") int heddle_leave(struct __sk_buff *skb) {
  __u16 token = skb->tc_index;
  if (token & TOKEN_BIT) skb->tc_index = 0;
  bool is_offered = skb->priority == OFFERED;
  if (is_offered) skb->priority = 0;

  const struct settings *now = only_value(&settings);
  if (!now) return NEXT;
  struct counts *count = is_offered && skb->ingress_ifindex ? only_value(&counts) : NULL;
  if (count) count->misses++;
  // A step could not repeat what routing rules and queues do with a mark.
  struct note *note = is_offered && token & TOKEN_BIT && !skb->mark ? note_of(skb, token, now) : NULL;
  bool may_wrap = skb->ifindex == now->tunnel_link && (!note || (note->is_handshake && !note->packet.flow.sender));
  struct shortcut taken = {};
  int verdict = may_wrap ? wrap(skb, &taken, now) : NEXT;
  if (!note || verdict == DROP) return verdict;
  if (taken.link) note->borrowed = taken;
  learn(skb, note, now);
  return verdict;
}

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
// - TCP flows are learned from their handshake, so a short connection gains too (connections.h).
// - Packets that take the normal path may skip the VXLAN device, and nothing else (tunnels.h).
//
// `npm run generate` compiles this file. flow-cache.ts reads `struct counts`.
#include "connections.h"
#include "packet.h"
#include "steps.h"
#include "tunnels.h"

enum { TO_THIS_HOST = 0 };  // PACKET_HOST
enum { VXLAN_HAS_ID = 0x08000000 };

enum {
  OFFERED = 0x72730000,  // the priority by which nftables offers a packet's flow
  OFFERED_UNSETTLED = 0x72730002,  // the same for a TCP connection whose timeout in conntrack is short
  SAMPLE_EMPTY = 128,  // SAMPLE for packets without payload, such as the last ACK of a connection
  NOTES_MAX = 64,      // per CPU; the VXLAN device queues that many packets between `arrive` and `leave`
  TOKEN_BIT = 0x8000,  // set in every `tc_index` that refers to a note
  CACHED = 0x7275,     // the `tc_index` of a cached packet until it leaves
};

// A packet on the normal path, as it arrived.
struct note {
  struct packet packet;
  struct shortcut borrowed;  // if it has skipped the VXLAN device; its own step must not outlive that of the node
  __u32 generation;
  __u32 hash;  // on the VXLAN device
  __u16 token;
  __u16 sender_mac[ETH_ALEN / 2];  // the source of the frame inside VXLAN
  bool is_handshake, is_in_tunnel;
};

struct notes {
  __u32 count;
  struct note each[NOTES_MAX];
};

struct counts {
  __u64 hits, misses;  // packets of offered flows
  __u64 doubted;       // writes to that map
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
    bool is_congested = (packet->tos & ECN_MASK) == ECN_CONGESTED;
    if (!sender || !parse(skb, WRAPPED, packet)) return false;
    packet->needs_device = is_congested;
    packet->flow.sender = sender;
  }
  packet->flow.link = link_of(skb);
  return true;
}

INLINE bool applies_to(const struct step *step, const struct packet *packet) {
  return !packet->needs_device && packet->segment <= step->segment_max && packet->ttl == step->ttl && (packet->tos & ~ECN_MASK) == step->dscp;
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
  skb->tc_index = CACHED;
  // Not bpf_redirect_peer, which would skip the link's queue and hide the packet from tcpdump.
  return bpf_redirect(step->link, 0);
}

INLINE struct note *take_note(struct __sk_buff *skb, const struct packet *packet, const struct settings *now) {
  struct notes *all = only_value(&notes);
  if (!all) return NULL;
  __u16 token = ++all->count | TOKEN_BIT;
  struct note *note = &all->each[token % NOTES_MAX];
  *note = (struct note){*packet, .generation = now->generation, .token = token};
  __u32 mac_at = offsetof(struct envelope, inner.h_source);
  if (packet->flow.sender && bpf_skb_load_bytes(skb, mac_at, note->sender_mac, ETH_ALEN)) return NULL;
  skb->tc_index = token;
  return note;
}

INLINE void count_doubt(void) {
  struct counts *count = only_value(&counts);
  if (count) count->doubted++;
}

INLINE bool is_offer(__u32 priority) { return priority == OFFERED || priority == OFFERED_UNSETTLED; }

// Takes a packet that has no valid step. `is_known`: it had one, or its TCP connection has an entry.
INLINE int pass_on(struct __sk_buff *skb, const struct packet *packet, bool is_known, struct settings *now) {
  __u8 kind = packet->flags & (TCP_SYN | TCP_ACK | TCP_FIN | TCP_RST);
  bool is_handshake = kind == (TCP_SYN | TCP_ACK) || (kind == TCP_ACK && !is_known && bpf_map_lookup_elem(&handshakes, &packet->flow));
  bool is_chosen = !packet->changes_state && (is_known || bpf_get_prandom_u32() % (packet->payload ? SAMPLE : SAMPLE_EMPTY) == 0);
  // The VXLAN device hides from nftables that IPsec has decrypted the envelope. Its step would admit one in the clear.
  struct bpf_xfrm_state state;
  if (packet->flow.sender && bpf_skb_get_xfrm_state(skb, 0, &state, sizeof state, 0) == 0) return NEXT;
  struct note *note = is_handshake || is_chosen ? take_note(skb, packet, now) : NULL;
  if (note && !is_handshake) return NEXT;
  struct step step;
  int verdict = unwrap(skb, packet, &step, now);
  if (note) {
    note->is_handshake = true;
    if (verdict != NEXT) note->borrowed.expires_ns = step.expires_ns;
  }
  return verdict;
}

SEC("arrive") int heddle_arrive(struct __sk_buff *skb) {
  struct settings *now = only_value(&settings);
  if (!now) return NEXT;
  __u16 index = skb->tc_index;
  bool is_queued = index == QUEUED_AS_IS || index == QUEUED_FOR_ANSWER;
  // Such a packet has passed this program inside its envelope.
  if (!is_queued && now->tunnel_address && link_of(skb) == now->tunnel_link) return NEXT;
  if (is_queued || index & TOKEN_BIT) skb->tc_index = 0;
  if (index == QUEUED_FOR_ANSWER) return turn_into_answer(skb);
  if (is_queued) {
    skb->priority = FOR_CONNTRACK;
    return NEXT;
  }
  if (is_offer(skb->priority)) skb->priority = 0;

  struct packet packet;
  if (!parse_arrival(skb, &packet, now)) return NEXT;
  struct direction *own = is_tcp(&packet) ? bpf_map_lookup_elem(&connections, &packet.flow) : NULL;
  if (own && packet.flags & TCP_RST) return judge_reset(skb, &packet, own) ? NEXT : DROP;
  bool is_trusted = own && is_on_its_way(own, &packet);
  bool is_repeat = is_trusted && follow(own, &packet);
  const struct step *stored = is_tcp(&packet) ? NULL : bpf_map_lookup_elem(&steps, &packet.flow);
  if (own && own->is_open && !is_repeat && !packet.changes_state) stored = &own->step;
  // A program or a VLAN in front of this one may have set a mark or a priority.
  if (stored && !skb->mark && !skb->priority) {
    struct step step;
    if (read_step(&step, stored, &packet.flow, now) && applies_to(&step, &packet)) {
      int verdict = repeat(skb, &packet, &step);
      if (own && verdict != NEXT) own->is_ahead = true;
      if (!own || verdict != NEXT) return verdict;
    }
  }
  bool is_known = own ? !own->is_ending : stored != NULL;
  if (own && hand_to_conntrack(&packet, &packet.flow, own, is_trusted, is_repeat)) count_doubt();
  return pass_on(skb, &packet, is_known, now);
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

// `learned` is only room for the step, as the map of handshakes needs it.
INLINE bool store(const struct packet *before, struct direction *learned) {
  struct step *step = &learned->step;
  if (!is_tcp(before)) return write_step(&before->flow, step);
  step->seal = seal_of(&before->flow, step);
  if (before->flags & TCP_SYN) {
    struct flow key;
    reverse(&key, &step->tuple, before->flow.ethertype);
    return bpf_map_update_elem(&handshakes, &key, learned, BPF_ANY) == 0;
  }
  struct direction *own = bpf_map_lookup_elem(&connections, &before->flow);
  if (own) own->step = *step;
  return true;
}

INLINE bool record(struct __sk_buff *skb, __u32 at, struct note *note, const struct settings *now) {
  struct packet *before = &note->packet, after;
  if (!parse(skb, at, &after) || !is_forwarded(before, &after)) return false;
  struct direction learned = {.step = {
      .expires_ns = note->borrowed.expires_ns ?: bpf_ktime_get_coarse_ns() + STEP_LIFE_NS,
      .generation = note->generation,
      .link = note->borrowed.link ?: link_of(skb),
      .from_link = before->flow.link,
      .from_sender = before->flow.sender,
      .segment_max = before->segment < ALWAYS_FITS ? ALWAYS_FITS : before->segment,
      .tuple = after.flow.tuple,
      .ttl = before->ttl,
      .dscp = before->tos & ~ECN_MASK,
      .wraps = at == WRAPPED,
  }};
  struct step *step = &learned.step;
  __u32 *old = before->flow.tuple.addresses, *new = after.flow.tuple.addresses;
  __u32 changed = before->flow.tuple.ports ^ after.flow.tuple.ports;
#pragma unroll
  for (__u32 i = 0; i < sizeof step->tuple.addresses / sizeof *old; i++) changed |= old[i] ^ new[i];
  step->translates = changed != 0;
  step->address_difference = bpf_csum_diff(old, sizeof step->tuple.addresses, new, sizeof step->tuple.addresses, 0);
  if (bpf_skb_load_bytes(skb, 0, &step->envelope, at) || !store(before, &learned)) return false;
  if (!note->borrowed.expires_ns) record_tunnel(&before->flow, step, note->hash, note->sender_mac, now);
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
  } else if (record(skb, PLAIN, note, now) && now->tunnel_address && link_of(skb) == now->tunnel_link && !note->packet.flow.sender) {
    note->is_in_tunnel = true;
    note->hash = bpf_get_hash_recalc(skb);
    note->token = token;
    skb->tc_index = token;
    skb->priority = OFFERED;
  }
}

// Takes a packet of the normal path before it enters a link. `offer` is the priority that nftables gave it, or 0.
INLINE void track(struct __sk_buff *skb, const struct note *note, __u32 offer, bool learns) {
  struct packet after;
  if (!parse(skb, PLAIN, &after) || !is_tcp(&after) || (after.flags & (TCP_SYN | TCP_ACK)) == TCP_SYN) return;
  if (!learns && follow_leaving(skb, &after, note ? &note->packet : NULL, offer)) count_doubt();
  // Without a note, its connection may still need an answer for conntrack.
  if (!offer || (offer == OFFERED && (!note || skb->mark)) || after.flags & (TCP_SYN | TCP_FIN)) return;
  if (after.flags & TCP_RST) return end_half_closed(&after);
  if (note && learns && is_forwarded(&note->packet, &after)) enter(&note->packet, &after);
  if (settle(skb, &after, offer == OFFERED, learns)) count_doubt();
}

SEC("leave") int heddle_leave(struct __sk_buff *skb) {
  __u16 token = skb->tc_index;
  if (token & TOKEN_BIT || token == CACHED) skb->tc_index = 0;
  __u32 offer = is_offer(skb->priority) ? skb->priority : 0;
  if (offer) skb->priority = 0;
  // A tag comes from a link above this one, which a step would skip.
  if (skb->vlan_present) return NEXT;

  struct settings *now = only_value(&settings);
  if (!now) return NEXT;
  bool is_forwarding = skb->ingress_ifindex && token != CACHED;
  struct counts *count = offer && is_forwarding ? only_value(&counts) : NULL;
  if (count) count->misses++;
  struct note *note = token & TOKEN_BIT ? note_of(skb, token, now) : NULL;
  // A step could not repeat what routing rules and queues do with a mark.
  bool is_cacheable = offer && !skb->mark;
  bool learns = note && is_cacheable && may_learn(now);
  if (is_forwarding) track(skb, note, offer, learns);
  if (!is_cacheable) note = NULL;
  bool may_wrap = link_of(skb) == now->tunnel_link && (!note || (note->is_handshake && !note->packet.flow.sender));
  struct shortcut taken = {};
  int verdict = may_wrap ? wrap(skb, &taken, now) : NEXT;
  if (!note || !learns || verdict == DROP) return verdict;
  if (taken.link) note->borrowed = taken;
  learn(skb, note, now);
  return verdict;
}

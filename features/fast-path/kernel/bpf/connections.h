// Lets conntrack keep a cached TCP connection exactly as long as an uncached one.
//
// Conntrack misses the cached packets. With `be_liberal` it lets the others pass, but learns from one only if it happens
// to fit the numbers that it has seen last. This file follows the numbers instead, and corrects conntrack's timeout:
//
// | the connection                 | conntrack would                             | so                                       |
// | is idle                        | miss the last ACK, and forget it in minutes | it is shown that ACK at once             |
// | is reset                       | doubt the reset, or refuse it               | it is shown a FIN first                  |
// | gets a stray reset             | forget it in seconds or minutes             | it is shown an ACK behind                |
// | repeats data without an answer | keep it for days                            | the agent shortens it (tracked-flows.ts) |
// | cannot be shown that ACK       | forget it in minutes                        | the agent lengthens it                   |
//
// Invariants:
// - A connection is cached only while both directions have an entry. Both are then known to pass the programs.
// - Every connection has a container, whose link keeps the programs. So they see both directions even after the connection
//   has moved to WireGuard or to a link that is left out.
// - Only packets that nftables has offered create entries, so the connections of others are never touched.
// - No entry is evicted. A full map keeps new connections on the normal path.
// - A packet on the normal path closes the cache for both directions. It opens again when conntrack misses no ACK.
#pragma once

#include "conntrack.h"

enum {
  DIRECTIONS_MAX = 131072,
  HANDSHAKES_MAX = 8192,
  ADVANCE_MAX = 1 << 26,  // a segment that is further ahead is a stray one
  SAMPLE = 32,            // one in so many packets of a flow tries to enter the cache, so that only busy flows do
};

// tracked-flows.ts reads `is_unanswered`, `is_ending`, `has_moved`, and the links of the step.
struct direction {
  bool is_unanswered;  // its last packet repeated an earlier one, and nothing has come back
  bool is_open;
  bool is_ahead;     // conntrack has missed a packet since it last caught up
  bool was_answered;  // conntrack was shown an ACK, and has not been seen settled since
  bool is_ending;    // the other direction has sent its FIN
  bool is_listed;    // it is in `doubted` only until its packet turns out to be offered
  bool has_moved;    // conntrack gets its packets before the programs do, and must not judge a reset by outdated numbers
  __u32 next, acknowledged;
  struct step step;  // its tuple and its way are valid even after it has expired
};

struct map connections SEC("maps") = {BPF_MAP_TYPE_HASH, DIRECTION_SIZE, sizeof(struct direction), DIRECTIONS_MAX, BPF_F_NO_PREALLOC};
// The server's direction under the key of the client's, until the client answers. A flood of SYNs fills only this map.
struct map handshakes SEC("maps") = {BPF_MAP_TYPE_LRU_HASH, DIRECTION_SIZE, sizeof(struct direction), HANDSHAKES_MAX};
// The directions at which the agent should look. The value says whether an answer has failed; if not, the peer is silent.
struct map doubted SEC("maps") = {BPF_MAP_TYPE_HASH, DIRECTION_SIZE, sizeof(bool), DIRECTIONS_MAX / 2, BPF_F_NO_PREALLOC};

INLINE bool tell_agent(const struct flow *key, bool has_failed) {
  return bpf_map_update_elem(&doubted, key, &has_failed, has_failed ? BPF_ANY : BPF_NOEXIST) == 0;
}

INLINE struct direction *answering(struct flow *key, const struct tuple *leaving, const struct packet *packet) {
  reverse(key, leaving, packet->flow.ethertype);
  return bpf_map_lookup_elem(&connections, key);
}

// A packet with the right addresses on another way may be forged, and only the normal path can tell.
INLINE bool is_on_its_way(const struct direction *own, const struct packet *packet) {
  return own->step.from_link == packet->flow.link && own->step.from_sender == packet->flow.sender;
}

// Returns true for a retransmission, a keepalive or the probe of a closed window.
INLINE bool follow(struct direction *own, const struct packet *packet) {
  if ((packet->flags & (TCP_SYN | TCP_RST | TCP_ACK)) != TCP_ACK) return false;
  __u32 behind = own->next - packet->sequence, end = packet->sequence + packet->payload;
  if (end - own->next < ADVANCE_MAX) own->next = end;
  if (own->next - end < ADVANCE_MAX) own->acknowledged = packet->acknowledgement;
  return packet->payload ? behind - 1 < ADVANCE_MAX : behind == 1;
}

// A true reset has the sender's next number, or the one that its peer expects (RFC 9293 section 3.5.2).
INLINE bool is_true_reset(const struct packet *reset, const struct direction *own, const struct direction *other) {
  return reset->sequence == own->next || (other && reset->sequence == other->acknowledged);
}

// Returns false for a reset that is just behind: its receiver would ignore it, but conntrack would learn from it, and then
// wait for an ACK.
INLINE bool judge_reset(struct __sk_buff *skb, const struct packet *reset, const struct direction *own) {
  struct flow key;
  const struct direction *other = answering(&key, &own->step.tuple, reset);
  __u32 next = own->next;
  if (!is_true_reset(reset, own, other)) {
    if (!is_on_its_way(own, reset)) return true;
    // The refusal of a SYN has the number 0.
    if (other && reset->sequence && other->acknowledged - reset->sequence < ADVANCE_MAX) return false;
    put_ack_behind(skb, reset, next);
    return true;
  }
  if (other) bpf_map_delete_elem(&connections, &key);
  // The copy arrives here too, and must find no entry.
  if (bpf_map_delete_elem(&connections, &reset->flow) == 0 && other) put_fin_first(skb, reset, next);
  return true;
}

// Takes any other packet of the direction `key` that conntrack sees. Only one that `is_trusted` can end the direction.
// Returns true if the agent has work.
INLINE bool hand_to_conntrack(const struct packet *packet, const struct flow *key, struct direction *own, bool is_trusted, bool is_repeat) {
  struct flow other_key;
  struct direction *other = answering(&other_key, &own->step.tuple, packet);
  if (other) other->is_open = other->is_unanswered = false;
  own->is_open = false;
  // Data that has crossed its ACK needs no further answer.
  own->is_unanswered = is_repeat && other && !(packet->payload && other->acknowledged == own->next);
  // After a FIN, conntrack sees every packet. A SYN-ACK begins another connection.
  bool ends = packet->flags & TCP_FIN || (packet->flags & (TCP_SYN | TCP_ACK)) == (TCP_SYN | TCP_ACK);
  if (ends && is_trusted) {
    if (other && packet->flags & TCP_FIN) other->is_ending = true;
    bpf_map_delete_elem(&connections, key);
    return false;
  }
  // Conntrack is shown an ACK only for an offered packet. Without that, a keepalive or an ACK may leave it waiting for good.
  bool may_fail = !packet->payload && !packet->changes_state && other && (own->is_ahead || other->is_ahead);
  if (!may_fail) return own->is_unanswered && tell_agent(key, false);
  if (bpf_map_update_elem(&doubted, key, &may_fail, BPF_NOEXIST)) return tell_agent(key, true);
  return own->is_listed = true;
}

// Takes an offered packet as it arrived and as it leaves, and adds what is missing of its connection.
INLINE void enter(const struct packet *before, const struct packet *after) {
  struct flow key;
  struct direction *other = answering(&key, &after->flow.tuple, after);
  if (other && other->is_ending) return;
  struct direction *server = other ? NULL : bpf_map_lookup_elem(&handshakes, &before->flow);
  if (server) {
    server->next = before->acknowledgement;
    server->acknowledged = before->sequence;
    bpf_map_update_elem(&connections, &key, server, BPF_ANY);
    bpf_map_delete_elem(&handshakes, &before->flow);
  } else if (!other && !before->payload) return;  // such as the last ACK of a connection
  struct direction *own = server ? NULL : bpf_map_lookup_elem(&connections, &before->flow);
  // An entry may have missed packets, while they took another way.
  if (own && is_on_its_way(own, before) && own->next - before->sequence < ADVANCE_MAX) return;
  bool is_keepalive = own && !before->payload && own->next - before->sequence == 1;
  struct direction fresh = {
      .is_ahead = own && own->is_ahead,
      .next = before->sequence + before->payload + is_keepalive,
      .acknowledged = before->acknowledgement,
      .step = {.from_link = before->flow.link, .from_sender = before->flow.sender, .tuple = after->flow.tuple},
  };
  bpf_map_update_elem(&connections, &before->flow, &fresh, BPF_ANY);
}

// Takes a packet that has passed conntrack, and follows it if it has not come on its direction's way. `arrived` is NULL
// unless the programs have noted its arrival. Returns true if the agent has work.
INLINE bool follow_leaving(struct __sk_buff *skb, const struct packet *leaving, const struct packet *arrived, bool is_offered) {
  struct flow key;
  struct direction *other = answering(&key, &leaving->flow.tuple, leaving);
  struct direction *own = other && !other->is_ending ? answering(&key, &other->step.tuple, leaving) : NULL;
  if (!own || (arrived && is_on_its_way(own, arrived))) return false;
  // The packet passes again on the link below a macvlan, and would look like a repetition there.
  __u32 link = link_of(skb);
  if (other->step.from_link != link || (own->step.link && own->step.link != link)) return false;
  if (leaving->flags & TCP_RST) {
    // It is too late for an ACK behind a stray reset.
    if (!is_true_reset(leaving, own, other)) return !is_offered && tell_agent(&key, true);
    bpf_map_delete_elem(&connections, &key);
    reverse(&key, &leaving->flow.tuple, leaving->flow.ethertype);
    bpf_map_delete_elem(&connections, &key);
    return false;
  }
  bool moves = !arrived && !is_offered && !own->has_moved && (own->is_ahead || other->is_ahead);
  // The agent may have shortened the timeout since this answer passed conntrack.
  bool was_awaited = other->is_unanswered;
  bool has_work = hand_to_conntrack(leaving, &key, own, true, follow(own, leaving));
  if (leaving->changes_state || !(moves || was_awaited)) return has_work;
  own->has_moved |= moves;
  own->is_listed = false;
  return tell_agent(&key, true);
}

// Takes an offered reset. After a FIN, its direction has no entry that `judge_reset` could find.
INLINE void end_half_closed(const struct packet *reset) {
  struct flow key;
  const struct direction *other = answering(&key, &reset->flow.tuple, reset);
  if (other && other->is_ending) bpf_map_delete_elem(&connections, &key);
}

// Takes an offered packet that has passed conntrack, and opens the cache if that is safe. `is_settled`: conntrack waits for
// no ACK. Otherwise it has just learned from this packet, and waits for an ACK with exactly its number. Returns true if the
// agent has work.
INLINE bool settle(struct __sk_buff *skb, const struct packet *leaving, bool is_settled, bool may_adopt) {
  struct flow key;
  struct direction *other = answering(&key, &leaving->flow.tuple, leaving);
  struct direction *own = other ? answering(&key, &other->step.tuple, leaving) : NULL;
  if (!own) return false;
  if (own->is_listed) bpf_map_delete_elem(&doubted, &key);
  own->is_listed = own->has_moved = false;
  // An answer fails if conntrack has learned from a packet that the programs have not seen.
  bool is_all_acknowledged = own->acknowledged == other->next && other->acknowledged == own->next;
  bool has_failed = !is_settled && (own->was_answered || other->was_answered || is_all_acknowledged);
  own->was_answered = other->was_answered = false;
  bool opens = is_settled;
  if (!is_settled) {
    // Once it has the answer, conntrack knows the last numbers of both sides.
    bool catches_up = leaving->payload && !own->is_unanswered && leaving->acknowledgement == other->next;
    bool is_adopted = may_adopt && catches_up && bpf_get_prandom_u32() % SAMPLE == 0;
    own->was_answered = is_adopted || own->is_ahead || other->is_ahead;
    if (own->was_answered) queue_copy(skb, QUEUED_FOR_ANSWER);
    // A slow connection stays with conntrack, and needs no further answers.
    if (catches_up) own->is_ahead = other->is_ahead = false;
    opens = is_adopted || own->is_ahead || other->is_ahead;
  }
  if (opens && !own->is_unanswered && !other->is_unanswered) own->is_open = other->is_open = true;
  return (has_failed || own->is_unanswered) && tell_agent(&key, has_failed);
}

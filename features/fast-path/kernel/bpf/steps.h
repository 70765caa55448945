// The cache itself: what Linux did to a packet, under the key of the packets for which it would do the same.
//
// Always holds: no step outlives its second or its generation. Only the agent knows whether the host has things that the
// cache cannot reproduce, so each writing of the settings lasts only a few minutes from its first use.
#pragma once

#include "packet.h"

enum { NEXT = -1, DROP = 2 };  // TCX_NEXT, TCX_DROP
enum { STEP_LIFE_NS = 1000000000, STEPS_MAX = 16384 };
// The agent writes the settings at least once per minute.
#define SETTINGS_LIFE_NS (180ull * STEP_LIFE_NS)

struct step {
  __u64 seal;  // see `seal_of`
  __u64 expires_ns;
  __u32 generation;
  __u32 link;
  __u32 from_link, from_sender;  // as in its flow
  union {
    __u32 segment_max;
    __u32 port_count;  // instead, in a step towards a node (tunnels.h)
  };
  __u32 address_difference;
  struct tuple tuple;
  __u8 ttl, dscp;
  bool translates, wraps;
  struct envelope envelope;  // without `wraps`, only its Ethernet header
};

// flow-cache.ts writes it.
struct settings {
  __u64 first_use_ns;  // the agent writes 0
  __u32 generation;
  __u32 tunnel_link;
  __u32 tunnel_address;  // 0 if packets are left to the VXLAN device; this and the next two in network order
  __u32 tunnel_id;
  __u16 tunnel_port;
  __u16 source_port_min, source_port_max;  // of the packets that the VXLAN device sends
  bool is_aside;
};

// The steps of UDP flows and of nodes. Those of TCP are in connections.h.
struct map steps SEC("maps") = {BPF_MAP_TYPE_LRU_HASH, sizeof(struct flow), sizeof(struct step), STEPS_MAX};

INLINE bool may_learn(struct settings *now) {
  __u64 time_ns = bpf_ktime_get_coarse_ns();
  if (!now->first_use_ns) now->first_use_ns = time_ns;
  return !now->is_aside && time_ns < now->first_use_ns + SETTINGS_LIFE_NS;
}

// A map reuses a replaced entry at once, even while another CPU reads it. So a reader copies the step, and trusts the
// copy only if this hash of flow and step is right. That needs neither a lock nor an order of memory accesses.
INLINE __u64 seal_of(const struct flow *flow, const struct step *step) {
  // Each word has an odd factor of its own, and no product waits for another.
  __u32 factor = 1;
  __u64 hash = 0;
#pragma unroll
  for (__u32 i = 0; i < sizeof *flow / 8; i++) hash += ((const __u64 *)flow)[i] * ((factor *= 0x9e3779b1) >> 1 | 1);
#pragma unroll
  for (__u32 i = 1; i < sizeof *step / 8; i++) hash += ((const __u64 *)step)[i] * ((factor *= 0x9e3779b1) >> 1 | 1);
  return hash;
}

INLINE bool write_step(const struct flow *flow, struct step *step) {
  step->seal = seal_of(flow, step);
  return bpf_map_update_elem(&steps, flow, step, BPF_ANY) == 0;
}

// Copies the stored step, and returns whether it still holds.
INLINE bool read_step(struct step *step, const struct step *stored, const struct flow *flow, const struct settings *now) {
  *step = *stored;
  asm volatile("" : : "r"(step) : "memory");  // or clang might read `stored` again
  return step->generation == now->generation && bpf_ktime_get_coarse_ns() < step->expires_ns &&
         step->seal == seal_of(flow, step);
}

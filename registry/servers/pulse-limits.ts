/** The times by which servers on a shared store tell a death from a stall of the store. They are those of a LAN. */
export const pulseLimits = {
  /** TTL of the key by which a server shows that it runs and reaches a shared store. It is renewed four times as often. */
  pulseTtlMs: 6000,
  /** Time for a server to write that key again, before the others remove the server and mark its nodes as down. */
  pulseGraceMs: 3000,
  /** Time without a heartbeat after which a server on a shared store marks its own agent's node as down. */
  agentSilenceMs: 8500,
  /** Time without contact that counts as a stall of the store. */
  storeStallMs: 2500,
  /** Time after a stall in which no node is marked as down, so that servers and agents can return first. */
  afterStallMs: 8500,
  /** TTL of the records of running servers and live nodes on a shared store. It only ends records that no server removed. */
  heldTtlMs: 180_000,
} as const;

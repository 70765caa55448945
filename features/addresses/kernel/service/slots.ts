/**
 * Distributes slots among weighted instances. The kernel draws a slot for each connection: a random one, or that of the
 * client's address for a sticky service.
 *
 * Sticky slots are assigned by weighted rendezvous hashing. When an instance disappears, only its own slots move, and a
 * new instance takes slots from all others evenly. Every node computes the same result without any shared state.
 *
 * Source: Thaler and Ravishankar, "Using Name-Based Mappings to Increase Hit Rates"; Schindelhauer and Schomaker,
 * "Weighted Distributed Hash Tables".
 */
interface Weighted {
  readonly key: string;
  readonly weight: number;
}

export const serviceSlots = {
  /** Above this number, weights are rounded; a service with more equal instances has one slot for each. */
  slotsMax: 64,
  /** Groups of clients of a sticky service; each group has one instance. */
  stickySlots: 256,
} as const;
const { slotsMax, stickySlots } = serviceSlots;

/** Returns each instance once or more, in proportion to the weights. */
export function weightedSlots<T extends Weighted>(targets: readonly T[]): readonly T[] {
  const divisor = targets.reduce((common, { weight }) => greatestCommonDivisor(common, weight), 0) || 1;
  const total = targets.reduce((sum, { weight }) => sum + weight / divisor, 0);
  const scale = Math.min(1, Math.max(slotsMax, targets.length) / total);
  return targets.flatMap((target) => {
    const count = Math.max(1, Math.round((target.weight / divisor) * scale));
    return Array.from({ length: count }, () => target);
  });
}

/** Returns the instance of each of the `stickySlots` slots. */
export function hashedSlots<T extends Weighted>(targets: readonly T[]): readonly T[] {
  const seeds = targets.map(({ key }) => hashText(key));
  return Array.from({ length: stickySlots }, (_, slot) => {
    let best = 0;
    let bestScore = Number.NEGATIVE_INFINITY;
    for (const [i, { weight }] of targets.entries()) {
      const draw = (mixed((seeds[i] ?? 0) ^ Math.imul(slot + 1, 0x9e37_79b1)) + 0.5) / 2 ** 32;
      const score = -weight / Math.log(draw);
      if (score > bestScore) [best, bestScore] = [i, score];
    }
    return targets[best];
  }).filter((target) => target !== undefined);
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}

/** FNV-1a, 32 bits. */
function hashText(text: string): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193);
  return hash >>> 0;
}

/** The finaliser of MurmurHash3, which spreads each bit over all others. */
function mixed(value: number): number {
  let hash = value ^ (value >>> 16);
  hash = Math.imul(hash, 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

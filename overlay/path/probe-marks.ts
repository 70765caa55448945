/**
 * The fields by which nftables recognises the probes of monitor/ and their answers. They follow from the names of the two
 * nodes, so a relay or a gateway forwards the probes of others, and no rule depends on a block. Releases must agree on them.
 */
import { hash } from "node:crypto";

export interface ProbeMarks {
  /** The TCP window of probes to the node. */
  readonly window: number;
  /** An answer to the node acknowledges this number plus the size of the probe. */
  readonly ackBase: number;
}

/** Maximum size of a probe; above that of jumbo frames. */
export const probeBytesMax = 0x3fff;
/** The nflog group from which an agent reads the answers. */
export const answerLogGroup = 7273;

export function probeMarks(node: string): ProbeMarks {
  const digest = hash("sha256", `probe ${node}`, "buffer");
  return { window: digest.readUInt16BE(0) | 0x400, ackBase: (digest.readUInt32BE(2) & ~probeBytesMax) >>> 0 };
}

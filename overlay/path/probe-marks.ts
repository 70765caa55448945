/**
 * The fields by which nftables recognises the probes of monitor/ and their answers. They follow from the names of the two
 * nodes, so a relay or a gateway forwards the probes of others, and no rule depends on a block. Releases must agree on them.
 */

import { hash } from "node:crypto";
import { probeLink } from "../entry/ownership.ts";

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

/** An answer normally acknowledges `ackBase` plus the size of the probe. These offsets are smaller than any probe. */
export const specialAcks = {
  /** The probe is an invitation, and its answer is ignored. */
  invitation: 1,
  /** The probe belongs to a count of losses. */
  sample: 2,
} as const;

/** The marks of the container probes. */
export const containerProbeMarks = {
  /** Name of the probe link. It looks like that of a container's link, so firewalls treat both alike. */
  link: probeLink,
  logGroup: 7274,
  /** The priority by which the policies recognise a packet that the node's table is certain to drop. */
  tag: "7274:0",
  /** A query from this port is delivered, so that conntrack takes the probe of DNS answers for its reply. */
  openingPort: 7271,
  /** A path probe of this size asks the other node for a probe to its source. */
  invitationBytes: 67,
  /** The TCP window of the probe that follows an invitation. It differs from the window of every node. */
  inboundWindow: 0x7072,
} as const;

/** The places at which a container probe is logged. `left` means that it was routed to a link that leads to no container. */
export type ProbePlaceName = "invited" | "arrived" | "untracked" | "delivered" | "left";

export function probeMarks(node: string): ProbeMarks {
  const digest = hash("sha256", `probe ${node}`, "buffer");
  return { window: digest.readUInt16BE(0) | 0x400, ackBase: (digest.readUInt32BE(2) & ~probeBytesMax) >>> 0 };
}

/** The numbers by which the kernel and other nodes recognize the packets of routes. Releases must agree on those of probes. */
import { hash } from "node:crypto";
import type { Cidr } from "../../../base/addr/index.ts";

/** The bit of the mark with which a packet skips the routes, and a gateway's reply takes a tunnel. */
export const replyMark = 0x400;

/** The bit of conntrack's mark for a flow that began on its node's own way to a range, and so keeps that way. */
export const ownWayMark = 0x400;

export const gatewayProbePorts = { sourcePort: 7275, port: 7276 } as const;
/** The nflog group from which the agent reads the answers. */
export const gatewayLogGroup = 7276;
/** The headers of IPv4 and TCP with the options of a probe, and no payload. */
export const gatewayProbeBytes = 44;

/** Returns the sequence number of the probes for a range. An answer acknowledges the next one. */
export function probeSequence(range: Cidr): number {
  return hash("sha256", `route ${range}`, "buffer").readUInt32BE() >>> 1;
}

/** A gateway whose firewall blocks the range adds this to the number that it acknowledges. So does a relay that uses another gateway. */
export const blockedOffset = 1;
/** A gateway answers a probe with this offset only while other nodes use it. */
export const inUseOffset = 2;
/** A reset that acknowledges a number with this offset is a farewell: its sender uses another gateway. */
export const farewellOffset = 3;
/** The same from a gateway that has lost connections of the receiver. */
export const lossOffset = 4;

/** The window of a probe tells a gateway whether the sender uses it. */
export const probeWindows = { spare: 1024, used: 1025 } as const;
/** The sequence numbers of the SYNs of prompts.ts. */
export const promptSequences = { toClient: 0x7275_7276, toServer: 0x7275_7277 } as const;

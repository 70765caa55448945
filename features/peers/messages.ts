/** The questions of servers to a gateway, and its answers. Released kinds and fields stay. */
import { hash } from "node:crypto";
import * as z from "zod";
import { isIp, parseIp } from "../../base/addr/index.ts";
import type { PeerSpec } from "./peer.ts";

const id = z.string().regex(/^peer-[0-9a-f]{12}$/);
const port = z.int().min(1).max(65_535);
const labels = z.record(z.string(), z.string());

/** Asks for the addresses of new peers. The answer has them in the same order. */
export const reserveQuestion = z.object({
  peers: z.array(
    z.object({
      id,
      name: z.string().max(63),
      network: z.string().max(253),
      labels,
      ipv6: z.boolean().exactOptional(),
    }),
  ),
});
export const reserveAnswer = z.object({
  port,
  addresses: z.array(z.array(z.string().refine(isIp).transform(parseIp)).min(1).max(2)),
});

/** Waits until the gateway has applied a change. `digest` is that of the peer's definition, and absent for a removal. */
export const changeQuestion = z.object({ id, digest: z.string().max(64).exactOptional() });
export const changeAnswer = z.object({ problem: z.string().optional() });

export const stateAnswer = z.object({
  port,
  /** Why no peer can connect. */
  problem: z.string().optional(),
  /** For each peer on the device, the wall clock of its last handshake; 0 if it had none. */
  handshakes: z.record(id, z.number()),
  /** Why a peer lacks its addresses; only for the first few. */
  failures: z.record(id, z.string()),
});

export type Reservation = z.output<typeof reserveQuestion>["peers"][number];
export type GatewayState = z.output<typeof stateAnswer>;

export function digestOf(spec: PeerSpec): string {
  return hash("sha256", JSON.stringify(spec));
}

/** Decides from the other servers' answers whether a member takes its new address, or names the obstacle. Pure. */
import type { Ip } from "../../../../base/addr/index.ts";
import { etcdPorts } from "./addresses.ts";
import type { Sighting } from "./member-directory.ts";
import type { Answer } from "./relocation-messages.ts";

export interface ClaimResult {
  /** The server that has got the claim. */
  readonly name: string;
  /** The address at which it looks for this member. */
  readonly from: Ip;
  readonly verdict: Answer["verdict"];
  /** The ports that do not lead from there to this member. */
  readonly unreached: readonly number[];
  /** True if its member accepts this one as a peer. */
  readonly isAccepted: boolean;
}

export type RelocationVerdict =
  { readonly kind: "move" | "wait" } | { readonly kind: "blocked"; readonly sighting: Sighting };

/** @param hasLeader true if the etcd on this host has a leader, and may therefore be the one that the others see */
export function judgeResults(
  address: Ip,
  results: readonly ClaimResult[],
  hasLeader: boolean,
): RelocationVerdict {
  const having = (verdict: Answer["verdict"]) => results.filter((result) => result.verdict === verdict);
  const blocked = (summary: string, fix: string, original?: Ip) =>
    ({ kind: "blocked", sighting: { address, fault: { summary, fix }, original } }) as const;
  const changed = `this server has the new public address ${address}`;
  const byHand = `run \`heddle recover addresses ${address}\` on another server`;
  const [running] = having("running");
  if (running && hasLeader)
    return blocked(
      `the connections of this server come from ${address}, but its public address is ${running.from}`,
      "let its NAT translate both directions to one address",
    );
  if (running)
    return blocked(
      `this machine at ${address} is a copy of the server that ran at ${running.from} at the same time`,
      `run \`heddle recover machine --new\`; if it replaces that server, keep that off and ${byHand}`,
      running.from,
    );
  if (having("leaderless").length > 0) return { kind: "wait" };
  const admitted = having("admitted");
  // With one server, the member gets its vote back. The status then names the links that are still cut.
  if (admitted.some(({ unreached, isAccepted }) => isAccepted && unreached.length === 0))
    return { kind: "move" };
  const closed = admitted.find(({ unreached }) => unreached.length > 0);
  if (closed)
    return blocked(
      `${changed}, at which ${closed.name} does not reach TCP port ${closed.unreached.join(" or ")}`,
      "open that port in the firewall of this machine and of its provider; the server then moves by itself",
    );
  const names = admitted.map(({ name }) => name).join(", ");
  if (admitted.length > 0)
    return blocked(
      `${changed}, from which it does not reach the etcd of ${names}`,
      `admit ${address} to TCP ports ${Object.values(etcdPorts).join(" and ")} in the firewalls of the other servers and of their providers; the server then moves by itself`,
    );
  if (having("unproved").length === 0) return { kind: "wait" };
  return blocked(`${changed}, and the other servers do not have its key yet`, byHand);
}

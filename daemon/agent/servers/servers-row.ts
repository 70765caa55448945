/** The row `known servers` of `heddle status`. Pure. */
import type { ComponentStatus } from "../../../api/index.ts";
import type { UnreachableServer } from "../../process/status/shares.ts";
import type { KnownServers } from "../connection/known-servers.ts";

/**
 * Returns no row for an agent that knows one address. The row is always `ok`, because an address that this node cannot reach
 * may be intended. The status of the fabric reports the servers that are lost.
 */
export function serversRow(
  known: Pick<KnownServers, "configured" | "all" | "unverified">,
  unreached: readonly UnreachableServer[],
): ComponentStatus[] {
  const { configured } = known;
  const learned = known.all().slice(configured.length).sort();
  const unverified = known.unverified().toSorted();
  if (configured.length + learned.length + unverified.length < 2) return [];
  const withReason = (address: string) => {
    const reason = unreached.find((each) => each.address === address)?.reason;
    return reason === undefined ? address : `${address} (${reason})`;
  };
  const groups = [
    `configured: ${configured.join(", ")}`,
    ...(learned.length > 0 ? [`learned: ${learned.join(", ")}`] : []),
    ...(unverified.length > 0 ? [`not reached yet: ${unverified.map(withReason).join(", ")}`] : []),
  ];
  const details = { configured, learned, unverified };
  return [{ name: "known servers", state: "ok", summary: groups.join("; "), details }];
}

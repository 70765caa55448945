/** Describes a path that probes have chosen, with its reason and the previous path. */
import type { PathWithHistory } from "../../../../overlay/index.ts";
import { silentPathCure } from "../../wireguard/status.ts";
import type { RoadFacts } from "../facts.ts";
import { type Finding, passed, warning } from "../hop.ts";

export function throughWireguard(node: string | undefined, { link, probed }: RoadFacts): Finding {
  const tunnel = `to node ${node} through the WireGuard tunnel ${link}`;
  const path = probed?.wireguard;
  if (!path) return passed(tunnel);
  if (path.way === "silent") return warning(`${tunnel}${showChoice(path)}`, silentPathCure);
  const hop = path.relay === undefined ? `at ${path.endpoint}` : `by relay ${path.relay}`;
  return passed(`${tunnel} ${hop}${showChoice(path)}`);
}

export function showChoice({ reason, sinceMs, history: [previous] }: PathWithHistory): string {
  const before = previous ? `, before: ${[previous.way, previous.relay ?? []].flat().join(" ")}` : "";
  return `: ${reason} (since ${new Date(sinceMs).toISOString()}${before})`;
}

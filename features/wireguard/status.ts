/** The WireGuard device in `heddle status`. The row `paths` covers the paths through it. */
import { type ComponentStatus, problemRows, statusRow } from "../../api/index.ts";
import type { Fault } from "../../base/errors/index.ts";
import { someOf } from "../../base/text/index.ts";
import { printEndpoint } from "../../kernel/index.ts";
import type { WireguardIdentity } from "../../registry/index.ts";

export interface WireguardFacts {
  readonly identity: WireguardIdentity;
  readonly link: string;
  readonly keyCreatedAtMs: number;
  /** The nodes that delay a planned change of the key. */
  readonly keyWaitsFor: readonly string[];
  /** Undefined until the device works. */
  readonly engine: string | undefined;
  readonly problem: Fault | undefined;
}

export const silentPathFix =
  "check that its agent runs, and that both nodes reach the UDP port of a node with --public-address and --relay";

export function wireguardComponents(facts: WireguardFacts): readonly ComponentStatus[] {
  const { identity, link, keyCreatedAtMs, keyWaitsFor, engine, problem } = facts;
  const details = { ...identity, link, engine, keyCreatedAtMs };
  if (problem !== undefined || engine === undefined)
    return problemRows(
      "wireguard",
      [{ code: "wireguard-failing", facts: problem ?? { summary: "starting" } }],
      details,
    );
  const { port, publicAddress, isRelay } = identity;
  const summary = [
    `${link} (${engine}) on UDP port ${port}`,
    ...(publicAddress ? [`public address ${printEndpoint(publicAddress)}`] : []),
    ...(isRelay ? ["relay"] : []),
    ...(keyWaitsFor.length > 0 ? [`the next key waits for ${someOf(keyWaitsFor)}`] : []),
  ].join(", ");
  return [{ name: "wireguard", state: "ok", summary, details }];
}

export function refusedRelayComponent(node: string, isEphemeral = false): ComponentStatus {
  return statusRow("relay", [{ code: "relay-refused", facts: { node, isEphemeral } }]);
}

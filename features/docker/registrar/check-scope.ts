/**
 * Decides what the node may do for the checks in a container's labels and variables. Pure.
 *
 * The node reaches every network, its own loopback and the outside, and a check's output shows what it has read. A container
 * must not gain any of that through a check.
 */
import { familyOf, type Ip, isIp, joinHostPort } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { type AllowedTargets, allowsTarget } from "../../../health/index.ts";
import type { CheckDefinition, CheckProbe } from "../../../registry/index.ts";
import type { ContainerFacts } from "./facts.ts";

/**
 * - `any`: every target. Scripts follow `--enable-scripts`.
 * - `own`: the container's addresses and published ports, or every target if it has the host's network. Scripts follow
 *   `--enable-scripts`.
 * - `confined`: only the container's addresses and published ports, and no script, whatever the agent's options are.
 */
export type CheckScope = "any" | "own" | "confined";

export interface CheckAccess {
  scopeOf(container: ContainerFacts): CheckScope;
  /** Returns the ports that Heddle publishes for an address, because Docker does not report those. */
  publishedAt?(
    ip: Ip,
  ): readonly { readonly protocol: string; readonly hostIp?: Ip; readonly hostPort: number }[];
}

interface ScopeOptions {
  readonly nodeAddress: Ip;
  /** Default: the scope `own` for every container. */
  readonly checkAccess?: CheckAccess | undefined;
}

const ownFix = "check the container itself, as with heddle.check.http=/PATH";

/**
 * Returns the checks with the targets that they may connect to. An address that is refused already now is an error, so that
 * the status reports it. @throws REGISTRAR_LABEL_INVALID
 */
export function withinScope(
  checks: readonly CheckDefinition[],
  facts: ContainerFacts,
  options: ScopeOptions,
): readonly CheckDefinition[] {
  const scope = options.checkAccess?.scopeOf(facts) ?? "own";
  if (scope === "any" || (scope === "own" && facts.onHostNetwork)) return checks;
  const fix = scope === "own" ? `${ownFix}, or start the agent with --container-checks any` : ownFix;
  const refused = (what: string, why: string) =>
    new FabricError("REGISTRAR_LABEL_INVALID", `check ${what}: ${why}`, { fix });
  return checks.map((check) => {
    const { probe } = check;
    if (!("intervalMs" in probe)) return check;
    if (scope === "confined" && "args" in probe) throw refused("by a script", "this container may run none");
    const allowed = { targets: ownTargets(facts, options), fix };
    const target = targetOf(probe);
    if (target && isIp(target.host) && !allowsTarget(allowed, target.host, target.port))
      throw refused(
        joinHostPort(target.host, target.port),
        "it is no address or published port of the container",
      );
    return { ...check, allowed };
  });
}

function targetOf(probe: CheckProbe): { readonly host: string; readonly port: number } | undefined {
  if (probe.kind !== "http") return "host" in probe ? probe : undefined;
  const url = URL.parse(probe.url);
  if (!url) return undefined;
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  return { host: url.hostname.replace(/^\[(.*)\]$/, "$1"), port };
}

function ownTargets(
  facts: ContainerFacts,
  { nodeAddress, checkAccess }: ScopeOptions,
): AllowedTargets["targets"] {
  if (facts.onHostNetwork) return [nodeAddress, "127.0.0.1", "::1"].map((address) => ({ address }));
  const { attachments, otherAddresses = [], published } = facts.networkOwner ?? facts;
  const inFabric = attachments.flatMap(({ addresses }) => addresses);
  const at = (addresses: readonly string[], port: number) => addresses.map((address) => ({ address, port }));
  const byEngine = published.flatMap(({ protocol, hostAddress, hostPort }) => {
    if (protocol !== "tcp") return [];
    if (hostAddress !== "") return at([hostAddress === "::" ? "::1" : hostAddress], hostPort);
    return at([nodeAddress, familyOf(nodeAddress) === 4 ? "127.0.0.1" : "::1"], hostPort);
  });
  const byHeddle = inFabric.flatMap((ip) => {
    // The kernel does not forward connections to ::1, so they would reach a program of the host.
    const everywhere = [
      ...(familyOf(ip) === familyOf(nodeAddress) ? [nodeAddress] : []),
      ...(familyOf(ip) === 4 ? ["127.0.0.1"] : []),
    ];
    return (checkAccess?.publishedAt?.(ip) ?? []).flatMap(({ protocol, hostIp, hostPort }) =>
      protocol === "tcp" && hostIp !== "::1" ? at(hostIp ? [hostIp] : everywhere, hostPort) : [],
    );
  });
  return [...[...inFabric, ...otherAddresses].map((address) => ({ address })), ...byEngine, ...byHeddle];
}

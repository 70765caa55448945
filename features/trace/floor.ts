/** Names the refusals of denied ranges, and of the floor of tenants. The sending node decides, by the rules that it has applied. */
import { familyOf, hostCidr, type Ip } from "../../base/addr/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { loadFloorRefusal, type NodeDesired } from "../../overlay/index.ts";
import type { AsyncPolicyJudge } from "./policy.ts";

export interface FloorSources {
  readonly applied: () => NodeDesired | undefined;
  readonly view: () => Pick<FabricView, "networks">;
  readonly kernel: Pick<Kernel, "addresses">;
}

export function byFloor({ applied, view, kernel }: FloorSources): AsyncPolicyJudge {
  return async ({ side, from, to, port }) => {
    const state = applied();
    const own = state?.networks.find(({ name }) => name === from.network?.name);
    if (side !== "sender" || from.kind !== "container" || !state || !own) return undefined;
    if (!own.deny && !own.denyExceptDns && !own.tenant) return undefined;
    const hostAddresses = new Set((await kernel.addresses()).map(({ ip }) => ip));
    const published = publishedAt(state, hostAddresses, to.ip, port);
    const opening = {
      protocol: port === undefined ? ("other" as const) : ("tcp" as const),
      destination: published?.ip ?? to.ip,
      port: published?.port ?? port ?? 0,
      ...(published && { dialled: to.ip }),
    };
    const refusal = (await loadFloorRefusal())(own, opening, { ...state, hostAddresses });
    // The isolation of networks names the refusal between two tenants.
    if (!refusal || refusal.kind === "tenant") return undefined;
    if (refusal.kind === "tenant-site")
      return {
        rule: `tenant ${own.tenant} reaches no range of the site that the operator has not opened`,
        fix: `the operator can open it with \`heddle network update ${shellWord(own.name)} --allow ${shellWord(hostCidr(to.ip))}\``,
      };
    if (refusal.kind !== "denied")
      return {
        rule: `on the fabric's machines, tenant ${own.tenant} reaches only DNS, the HTTPS API and its own published ports`,
        fix: "connect to a container of the tenant, or ask the operator to offer the service in a network with `--policy shared`",
      };
    const update = `heddle network update ${shellWord(own.name)}`;
    return view().networks.get(own.name)?.deny?.includes(refusal.range)
      ? {
          rule: `network ${own.name} denies ${refusal.range}`,
          fix: `the operator can take that back with \`${update} --remove-deny ${shellWord(refusal.range)}\``,
        }
      : {
          rule: `network ${own.name} denies ${refusal.range}, where clouds serve the metadata and credentials of the host`,
          fix: `the operator can allow that with \`${update} --allow-metadata\``,
        };
  };
}

function publishedAt(state: NodeDesired, own: ReadonlySet<Ip>, address: Ip, port: number | undefined) {
  const ports = own.has(address)
    ? state.published
    : state.floor?.remotePorts.find(({ addresses }) => addresses.includes(address))?.ports;
  return ports?.find(
    ({ protocol, hostIp = address, hostPort, ip }) =>
      protocol === "tcp" && hostPort === port && hostIp === address && familyOf(ip) === familyOf(address),
  );
}

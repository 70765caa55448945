/**
 * Draws the pools that a network was not given: an IPv4 range that neither the fabric nor any of its machines uses, and
 * a random unique local IPv6 prefix (RFC 4193). Nodes that are down count with their
 * addresses only, because they cannot tell their routes.
 */
import { randomBytes, randomInt } from "node:crypto";
import * as z from "zod";
import { type Cidr, type Family, hostCidr, rangeCidrs } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { uniqueLocalBlock, usedRanges } from "../../../host/index.ts";
import { drawPool, type PoolAuthority, poolCandidates, type UsedRange } from "../../../ipam/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import { addressLimits } from "../../process/limits.ts";
import { readReport } from "../../process/status/shares.ts";
import type { AgentQuestions } from "./agent-questions.ts";

export interface PoolSources {
  readonly pools: Pick<PoolAuthority, "networks">;
  readonly registry: Pick<RegistryReads, "nodes" | "isLive" | "serviceRanges" | "publicAddresses">;
  readonly questions: Pick<AgentQuestions, "ask">;
  /** Default: the ranges used by this host. */
  readonly used?: () => readonly UsedRange[];
}

/** @param avoided further ranges, such as the pools of a declaration. @throws IPAM_POOL_EXHAUSTED, CONTROL_LIMIT */
export async function drawFreePools(
  sources: PoolSources,
  network: string,
  families: readonly Family[],
  avoided: readonly Cidr[] = [],
): Promise<readonly Cidr[]> {
  return [
    ...(families.includes(4) ? [await drawIpv4(sources, network, avoided)] : []),
    ...(families.includes(6) ? [uniqueLocalBlock(randomBytes(5))] : []),
  ];
}

async function drawIpv4(
  { pools, registry, questions, used = usedRanges }: PoolSources,
  network: string,
  avoided: readonly Cidr[],
): Promise<Cidr> {
  const nodes = registry.nodes();
  const live = nodes.filter(({ name, fabric }) => fabric && registry.isLive(name)).map(({ name }) => name);
  const question = JSON.stringify({ kind: "used-pools" });
  const replies = await questions.ask(live.slice(0, addressLimits.nodesAskedMax), question);
  const reported = new Set(
    [...replies.values()].flatMap(
      (reply) => ("json" in reply && readReport(z.array(z.string()), reply.json)) || [],
    ),
  );
  const taken = [
    ...avoided,
    ...poolCandidates.filter((cidr) => reported.has(cidr)),
    ...(await pools.networks()).flatMap((each) => each.pools.map(({ cidr }) => cidr)),
    ...registry.serviceRanges,
    ...registry.publicAddresses.ranges.flatMap(rangeCidrs),
    ...nodes.flatMap(({ fabric }) => fabric?.underlay.map(hostCidr) ?? []),
  ].map((cidr): UsedRange => ({ cidr, kind: "route", use: cidr }));
  const ipv4 = drawPool([...used(), ...taken], (count) => randomInt(count));
  if (ipv4) return ipv4;
  throw new FabricError(
    "IPAM_POOL_EXHAUSTED",
    `create network ${JSON.stringify(network)}: the fabric and its nodes use all ranges that Heddle draws from; name a free one with --pool`,
  );
}

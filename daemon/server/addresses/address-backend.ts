/**
 * Finds the holders of addresses. The address plan leads from an address to its node, and only that node knows the
 * container. A node that cannot be asked is reported as unobserved, never as empty.
 */

import type * as z from "zod";
import { type AddressBackend, type AddressHolder, type ContainerFilter, nodeOf } from "../../../api/index.ts";
import { type Cidr, cidrContains, hostCidr, type Ip } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { count, shellWord } from "../../../base/text/index.ts";
import type { CertificateIssuer } from "../../../control/index.ts";
import { isUsable, type NetworkRecord, type PoolAuthority } from "../../../ipam/index.ts";
import { isGateway } from "../../../overlay/index.ts";
import { type NodeEntry, type RegistryReads, serviceOfOwner } from "../../../registry/index.ts";
import { addressAnswer, containersAnswer } from "../../process/address-messages.ts";
import { addressLimits } from "../../process/limits.ts";
import { readReport } from "../../process/status/shares.ts";
import type { AgentQuestions } from "./agent-questions.ts";

export interface AddressSources {
  readonly pools: Pick<PoolAuthority, "networks" | "poolUse">;
  readonly registry: RegistryReads;
  readonly issuer: Pick<CertificateIssuer, "validUntilMs">;
  readonly questions: Pick<AgentQuestions, "ask">;
  /** Returns the ranges of the routes. */
  readonly routed: () => readonly Cidr[];
}

type Holder = Omit<AddressHolder, "address" | "services">;
type Outcome<T> = { readonly node: string } & ({ readonly answer: T } | { readonly reason: string });

export function addressBackend(sources: AddressSources): AddressBackend {
  const { pools, registry, issuer } = sources;
  return {
    async holderOf(ip) {
      const networks = await pools.networks();
      const holder = (await inPool(sources, networks, ip)) ?? outsidePools(sources, ip);
      return { address: ip, ...holder };
    },
    containers: (filter) => listContainers(sources, filter),
    async node(nameOrId) {
      const node = knownNode(registry, nameOrId);
      const [claims, untilMs] = await Promise.all([
        claimsIn(pools, undefined),
        issuer.validUntilMs(node.name),
      ]);
      return {
        ...nodeOf(node, registry.isLive(node.name)),
        ...(untilMs !== undefined && { certificateExpiresAtMs: untilMs }),
        blocks: claims
          .filter((claim) => claim.node === node.name)
          .map(({ network, cidr }) => ({ network, cidr })),
      };
    },
  };
}

async function inPool(
  sources: AddressSources,
  networks: readonly NetworkRecord[],
  ip: Ip,
): Promise<Holder | undefined> {
  const pools = networks.flatMap(({ name, pools: own }) => own.map((pool) => ({ network: name, pool })));
  const found = pools.find(({ pool }) => cidrContains(pool.cidr, ip));
  if (!found) return undefined;
  const { network, pool } = found;
  const place = { network, pool: pool.cidr };
  if (!isUsable(pool, ip)) return { kind: pool.gateway === ip ? "gateway" : "reserved", ...place };
  // A single address may lie in the block of another node, and comes first.
  const claim = (await claimsIn(sources.pools, network)).find(({ cidr }) => cidrContains(cidr, ip));
  if (!claim) return { kind: "free", ...place };
  const { node, epoch, cidr } = claim;
  const held = { ...place, node, block: cidr };
  if (epoch !== undefined && sources.registry.node(node)?.fabric?.epoch !== epoch) {
    const reason = `the block belongs to a node lease that has ended; \`heddle node forget --force ${shellWord(node)}\` frees it`;
    return { kind: "unobserved", ...held, reason };
  }
  const [outcome] = await askNodes(sources, [node], { kind: "address", ip }, addressAnswer);
  if (outcome && "answer" in outcome) return { ...outcome.answer, ...held };
  return { kind: "unobserved", ...held, ...outcome };
}

function outsidePools({ registry, routed }: AddressSources, ip: Ip): Holder {
  if (isGateway(ip)) return { kind: "gateway" };
  const range = registry.serviceRanges.find((each) => cidrContains(each, ip));
  if (range) {
    const service = registry.addressedServices().find((name) => registry.serviceAddresses(name).includes(ip));
    return service === undefined ? { kind: "free", pool: range } : { kind: "service", pool: range, service };
  }
  const record = registry.publicAddresses.records.get(ip);
  if (record && record.releasedAtMs === undefined)
    return { kind: "service", pool: hostCidr(ip), service: serviceOfOwner(record.owner) ?? record.owner };
  const host =
    registry
      .nodes()
      .find(
        ({ address, fabric }) => fabric && !fabric.isDisplaced && [address, ...fabric.underlay].includes(ip),
      ) ?? registry.servers().find(({ address }) => address === ip);
  if (host) return { kind: "node", node: host.name };
  const route = routed().find((each) => cidrContains(each, ip));
  return { kind: "outside", ...(route && { route }) };
}

async function listContainers(sources: AddressSources, { node, network, policy }: ContainerFilter) {
  const only = node === undefined ? undefined : knownNode(sources.registry, node).name;
  const holders = new Set((await claimsIn(sources.pools, network)).map((claim) => claim.node));
  const nodes = [...holders].filter((name) => only === undefined || name === only).sort();
  const question = { kind: policy === undefined ? "containers" : "selected", network, policy };
  const outcomes = await askNodes(sources, nodes, question, containersAnswer);
  return {
    containers: outcomes.flatMap((outcome) =>
      "answer" in outcome ? outcome.answer.containers.map((each) => ({ node: outcome.node, ...each })) : [],
    ),
    unobserved: outcomes.flatMap((outcome) => {
      if (!("answer" in outcome)) return [outcome];
      const { omitted } = outcome.answer;
      const reason = `its answer had no room for ${count(omitted, "container")}; run \`heddle ipam show\` there`;
      return omitted > 0 ? [{ node: outcome.node, reason }] : [];
    }),
  };
}

/** Returns one outcome per node, in their order. */
async function askNodes<T>(
  { registry, questions }: AddressSources,
  nodes: readonly string[],
  question: object,
  shape: z.ZodType<T>,
): Promise<readonly Outcome<T>[]> {
  const { nodesAskedMax } = addressLimits;
  const live = new Set(nodes.filter((node) => registry.isLive(node)));
  const replies = await questions.ask([...live].slice(0, nodesAskedMax), JSON.stringify(question));
  return nodes.map((node) => {
    if (!live.has(node)) {
      const isAway = registry.node(node)?.fabric?.isEphemeral;
      return { node, reason: isAway ? "the ephemeral node is away" : "the node is down; start its agent" };
    }
    const reply = replies.get(node);
    if (!reply)
      return { node, reason: `one request asks at most ${nodesAskedMax} nodes; ask for this node alone` };
    if ("reason" in reply) return { node, ...reply };
    const answer = readReport(shape, reply.json);
    return answer
      ? { node, answer }
      : { node, reason: "its answer has another format; install the same release" };
  });
}

/** Returns the single addresses and then the blocks that nodes hold, in one network or in all. */
async function claimsIn(pools: AddressSources["pools"], only: string | undefined) {
  return (await pools.poolUse(only)).flatMap(({ network, statics, byNode }) => [
    ...statics.map(({ node, ip }) => ({ network, node, epoch: undefined, cidr: hostCidr(ip) })),
    ...byNode.flatMap(({ node, epoch, blocks }) => blocks.map((cidr) => ({ network, node, epoch, cidr }))),
  ]);
}

/** @throws IPAM_NODE_NOT_FOUND */
function knownNode(registry: RegistryReads, nameOrId: string): NodeEntry {
  const node = registry.node(nameOrId);
  if (node) return node;
  throw new FabricError(
    "IPAM_NODE_NOT_FOUND",
    `show node ${JSON.stringify(nameOrId.slice(0, 80))}: no such node; see \`heddle node ls\``,
  );
}

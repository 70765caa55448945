/** A route as the API returns it: its definition, and what its gateways and clients report. Pure. */
import * as z from "zod";
import { models } from "../../../api/index.ts";
import { cidrFirst, cidrOverlaps, familyOf, isIp, isPublicIp, parseIp } from "../../../base/addr/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import { admittedNetworks, type KnownNetwork, type RouteRecord, specOf, whyLostGateway } from "../route.ts";
import type { RoutesShare } from "../share.ts";

const gatewayShape = z.strictObject({
  node: z.string(),
  state: z
    .enum(["ready", "blocked", "pending", "failed", "unobserved"])
    .describe(
      "`blocked`: its firewall seems to drop the packets, so it is the last choice. `pending`: it has not reported on this change yet. `unobserved`: its agent is down.",
    ),
  problem: z.string().exactOptional(),
  link: z.string().exactOptional().describe("The link by which it reaches the range."),
  isDefaultRoute: z.boolean().exactOptional().describe("Only its default route leads to the range."),
  source: z.string().exactOptional().describe("The source address of its packets to the range."),
  seenAs: z
    .string()
    .exactOptional()
    .describe("The address that the range must admit. Absent if a NAT with an unknown address lies between."),
  furtherSources: z
    .array(z.string())
    .exactOptional()
    .describe("The addresses under which it reaches parts of the range by other links."),
});

export const shownRouteShape = z
  .strictObject({
    range: z.string(),
    via: z.array(z.string()),
    networks: z.array(z.string()),
    nodes: z.boolean(),
    removedNetworks: z.array(z.string()).describe("Admitted networks that were removed, or created again."),
    denied: z
      .array(z.strictObject({ network: z.string(), range: z.string() }))
      .describe("The denied ranges of admitted networks that overlap the route, and close that part of it."),
    gateways: z.array(gatewayShape),
    unserved: z.array(z.string()).describe("The nodes that no gateway answers."),
  })
  .register(models, { id: "Route" });

export type ShownRoute = z.infer<typeof shownRouteShape>;

interface Reports {
  readonly registry: Pick<RegistryReads, "node" | "nodes" | "isLive">;
  shareOf(node: string): RoutesShare | undefined;
}

export function showRoute(route: RouteRecord, all: readonly KnownNetwork[], reports: Reports): ShownRoute {
  const { range, via, networks, nodes } = specOf(route, all);
  const names = reports.registry.nodes().map(({ name }) => name);
  return {
    range,
    via: [...via],
    networks: [...networks],
    nodes,
    removedNetworks: route.networks.map(({ name }) => name).filter((name) => !networks.includes(name)),
    denied: admittedNetworks(route, all).flatMap(({ name, deny = [] }) =>
      deny.filter((each) => cidrOverlaps(each, range)).map((each) => ({ network: name, range: each })),
    ),
    gateways: via.map((node) => showGateway(node, route, reports)),
    unserved: names.filter((name) => reports.shareOf(name)?.unserved.includes(range)),
  };
}

function showGateway(
  node: string,
  route: RouteRecord,
  { registry, shareOf }: Reports,
): ShownRoute["gateways"][number] {
  const { range, changedAtMs } = route;
  const record = registry.node(node);
  const why = whyLostGateway(route, node, record);
  if (why) return { node, state: "failed", problem: `it ${why}` };
  if (!registry.isLive(node)) return { node, state: "unobserved", problem: "its agent is down" };
  const exit = shareOf(node)?.exits.find((each) => each.range === range && each.changedAtMs === changedAtMs);
  if (!exit) return { node, state: "pending" };
  const { link = "", source, isDefaultRoute = false, furtherSources = [], isBlocked, problem } = exit;
  if (problem !== undefined) return { node, state: "failed", problem };
  const ready = {
    node,
    state: isBlocked ? "blocked" : "ready",
    ...(isBlocked && { problem: "its firewall blocks the range; run `heddle doctor` there" }),
    link,
    isDefaultRoute,
    ...(furtherSources.length > 0 && { furtherSources }),
  } as const;
  if (source === undefined || !isIp(source)) return ready;
  const ip = parseIp(source);
  const isTranslated = isPublicIp(cidrFirst(range)) && !isPublicIp(ip) && isDefaultRoute;
  const declared = record?.fabric?.wireguard?.publicAddress?.ip;
  const seenAs = isTranslated ? declared : ip;
  return { ...ready, source, ...(seenAs && familyOf(seenAs) === familyOf(ip) && { seenAs }) };
}

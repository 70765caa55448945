/** Finds the parts of a site for which the other side has no counterpart. */
import * as z from "zod";
import { count, parseJson, someOf } from "../../../base/text/index.ts";
import { type ConsulApi, read } from "../consul-api.ts";
import { addingTo, type Loss } from "../messages.ts";

const configKinds =
  `service-defaults proxy-defaults service-router service-splitter service-resolver ingress-gateway terminating-gateway
  api-gateway http-route tcp-route mesh exported-services jwt-provider inline-certificate`.split(/\s+/);

const selfShape = z.object({ DebugConfig: z.object({ PrimaryDatacenter: z.string().default("") }) });

/** True if other datacenters have the same ACLs, and may have changed them. */
export async function isFederated(consul: ConsulApi, datacenter: string): Promise<boolean> {
  const { DebugConfig } = await read(consul, "/v1/agent/self", selfShape);
  const known = await read(consul, "/v1/catalog/datacenters", z.array(z.string()));
  return [DebugConfig.PrimaryDatacenter || datacenter, ...known].some((name) => name !== datacenter);
}

/** A release that lacks a feature, or has it turned off, refuses its route. */
export async function siteLosses(consul: ConsulApi, datacenter: string): Promise<Loss[]> {
  const list = async (path: string): Promise<readonly unknown[]> => {
    const { status, text } = await consul.request("GET", path);
    const found = status === 200 && parseJson(text);
    return Array.isArray(found) ? found : [];
  };
  const losses: Loss[] = [];
  const lose = addingTo(losses);
  const intentions = (await list("/v1/connect/intentions")).length;
  if (intentions > 0)
    lose(
      "service-mesh",
      `the service mesh has ${count(intentions, "intention")}, which Heddle does not enforce`,
    );
  for (const kind of configKinds)
    if ((await list(`/v1/config/${kind}`)).length > 0)
      lose("service-mesh", `the configuration entries of the kind ${kind} belong to the service mesh`);
  const others = (await list("/v1/catalog/datacenters")).map(String).filter((name) => name !== datacenter);
  if (others.length > 0)
    lose(
      "wan-federation",
      `WAN federation with ${someOf(others)} ends: their clients would still reach this Consul, and this site's clients no longer reach theirs`,
    );
  const peers = (await list("/v1/peerings")).map((peering) => String(Object(peering).Name));
  if (peers.length > 0) lose("peerings", `the peering with ${someOf(peers)} ends`);
  return losses;
}

export async function lossesOfWayBack(consul: ConsulApi, withoutConsul: readonly string[]): Promise<Loss[]> {
  const losses: Loss[] = [];
  const lose = addingTo(losses);
  if (withoutConsul.length > 0)
    lose(
      "nodes-without-consul",
      `no Consul agent runs on ${someOf(withoutConsul)}: its services stay in Heddle, and its clients can no longer write keys`,
    );
  if ((await read(consul, "/v1/event/list", z.array(z.unknown()).nullable()))?.length)
    lose("events", "watches of events would get Consul's earlier events again; stop their handlers first");
  return losses;
}

/** Finds the parts of a Consul site for which Heddle has no counterpart. */
import * as z from "zod";
import { count, parseJson, someOf } from "../../../base/text/index.ts";
import { type ConsulApi, read } from "../consul-api.ts";
import { type Loss, loss } from "../messages.ts";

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
  const note = (found: readonly unknown[], lost: Loss) => found.length > 0 && losses.push(lost);
  const intentions = await list("/v1/connect/intentions");
  note(
    intentions,
    loss(
      "service-mesh",
      `the service mesh has ${count(intentions.length, "intention")}, which Heddle does not enforce`,
    ),
  );
  for (const kind of configKinds)
    note(
      await list(`/v1/config/${kind}`),
      loss("service-mesh", `the configuration entries of the kind ${kind} belong to the service mesh`),
    );
  const others = (await list("/v1/catalog/datacenters")).map(String).filter((name) => name !== datacenter);
  note(
    others,
    loss(
      "wan-federation",
      `WAN federation with ${someOf(others)} ends: their clients would still reach this Consul, and this site's clients no longer reach theirs`,
    ),
  );
  const peers = (await list("/v1/peerings")).map((peering) => String(Object(peering).Name));
  note(peers, loss("peerings", `the peering with ${someOf(peers)} ends`));
  return losses;
}

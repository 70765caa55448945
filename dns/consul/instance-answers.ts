/**
 * Answers that name instances of a service or of a prepared query. The instances of a service are chosen here; a
 * prepared query has already chosen. An answer that depends on the client, because of its subset or its proximity, is
 * never cached.
 */
import { type Cidr, hostCidr } from "../../base/addr/index.ts";
import {
  type CatalogReader,
  changeKey,
  type QueryAnswer,
  type ServiceInstance,
} from "../catalog/catalog-reader.ts";
import type { SubsetPolicy } from "../catalog/choose-instances.ts";
import type { ContainerDirectory } from "../catalog/container-directory.ts";
import { type ClientLocation, nearestFirst } from "../catalog/proximity.ts";
import type { NamingQuestion } from "../naming/naming-scheme.ts";
import { aged, answer, negative, type Resolution } from "../naming/resolution.ts";
import { serviceRecords, serviceTtl } from "../naming/service-records.ts";
import { shuffled } from "../shuffled.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { type ConsulName, portLabel } from "./consul-name.ts";
import { serviceSource } from "./service-source.ts";

export interface ConsulOptions {
  readonly catalog: CatalogReader;
  /** Absent: the catalog's names are all that is known about containers. */
  readonly containers?: ContainerDirectory | undefined;
  readonly subset: SubsetPolicy;
  /** Returns the location of a subnet's clients, if the fabric knows it. */
  readonly whereIs: (subnet: Cidr) => ClientLocation | undefined;
}

export async function serviceAnswers(
  request: NamingQuestion,
  name: Extract<ConsulName, { kind: "service" }>,
  datacenter: string,
  { catalog, whereIs }: ConsulOptions,
): Promise<Resolution> {
  const source = await serviceSource(request, name, datacenter, catalog);
  const { instances, isPart, dependsOn, staleSinceMs } = source;
  const absent = name.tag === portLabel ? rcodes.NOERROR : rcodes.NXDOMAIN;
  if (instances.length === 0) return aged(negative(absent, request.soa, dependsOn), staleSinceMs);
  const from =
    request.subnet && source.datacenter === request.datacenter ? whereIs(request.subnet) : undefined;
  const of = { datacenter: source.datacenter, ttlSeconds: serviceTtl(request.ttl, name.name) };
  return aged(await instanceAnswers(request, instances, from, isPart ? [] : dependsOn, of), staleSinceMs);
}

/**
 * The query has already selected the instances. Its own order by proximity takes precedence over that for the client's
 * subnet.
 */
export async function queryAnswers(
  request: NamingQuestion,
  { name }: Extract<ConsulName, { kind: "query" }>,
  datacenter: string,
  options: ConsulOptions,
): Promise<Resolution> {
  const query = await options.catalog.query(name, datacenter);
  const dependsOn = [changeKey({ kind: "query", name }), ...(query?.dependsOn ?? [])];
  // The addresses of another datacenter belong to none of our networks.
  const all = query?.datacenter ? query.instances : request.forClient(query?.instances ?? []).instances;
  const instances = all.filter(({ isInOtherNetwork }) => !isInOtherNetwork);
  if (!query || instances.length === 0) return negative(rcodes.NXDOMAIN, request.soa, dependsOn);
  const of = {
    datacenter: query.datacenter ?? datacenter,
    ttlSeconds: query.ttlSeconds || serviceTtl(request.ttl, query.service),
  };
  const from = query.datacenter ? undefined : await locationFor(query, request, datacenter, options);
  return aged(await instanceAnswers(request, instances, from, dependsOn, of), query.staleSinceMs);
}

/** Returns the location by which the query sorts; undefined if it does not. */
async function locationFor(
  { near, origin }: QueryAnswer,
  { client, subnet }: NamingQuestion,
  datacenter: string,
  { catalog, whereIs, subset }: ConsulOptions,
): Promise<ClientLocation | undefined> {
  const clientSubnet = subnet ?? (client && hostCidr(client));
  const known = near === "_agent" ? { node: subset.node } : clientSubnet && whereIs(clientSubnet);
  if (near === "") return subnet && known;
  if (near !== "_agent" && near !== "_ip") return { node: near, ...(origin && { coordinate: origin }) };
  const node = known?.node === undefined ? undefined : await catalog.node(known.node, datacenter);
  if (!node) return known;
  const { zone, coordinate } = node;
  return { ...known, ...(zone !== undefined && { zone }), ...(coordinate && { coordinate }) };
}

/** In random order, or ordered by proximity to the client location. */
function instanceAnswers(
  { question, domain, soa, random, subnet, follow }: NamingQuestion,
  instances: readonly ServiceInstance[],
  from: ClientLocation | undefined,
  dependsOn: readonly string[],
  of: { readonly datacenter: string; readonly ttlSeconds: number },
): Promise<Resolution> | Resolution {
  const sorted = from ? nearestFirst(shuffled(instances, random), from) : instances;
  const records = serviceRecords(
    { ...of, owner: question.name, type: question.type, domain, random: from ? () => 0 : random },
    sorted,
  );
  const source = from ? [] : dependsOn;
  if (records.alias !== undefined && question.type !== typeNumbers.CNAME)
    return follow(records.alias, records.answers, source);
  const resolution = answer(records.answers, soa, source, records.additionals);
  return from ? { ...resolution, anyOrder: false, tailored: subnet !== undefined } : resolution;
}

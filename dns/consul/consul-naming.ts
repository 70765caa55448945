/** Answers for Consul's names from the catalog (consul-name.ts). */
import { changeKey, type NodeAnswer, remoteChange } from "../catalog/catalog-reader.ts";
import type { NameMeaning, NamingQuestion, NamingScheme } from "../naming/naming-scheme.ts";
import {
  addressAnswers,
  addressRecord,
  isAddressType,
  nsRecord,
  record,
  textStrings,
} from "../naming/records.ts";
import { aged, answer, found, negative, type Resolution } from "../naming/resolution.ts";
import { serviceTtl } from "../naming/service-records.ts";
import type { DnsRecord } from "../wire/message.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { type ConsulName, parseConsulName } from "./consul-name.ts";
import { type ConsulOptions, queryAnswers, serviceAnswers } from "./instance-answers.ts";

type Of<Kind extends ConsulName["kind"]> = Extract<ConsulName, { kind: Kind }>;

/** Prepared queries, containers and service addresses are not exported. */
const federatedKinds: ReadonlySet<ConsulName["kind"]> = new Set(["service", "node", "address", "empty"]);

export class ConsulNaming implements NamingScheme {
  readonly name = "consul";
  readonly domain: string;
  readonly #options: ConsulOptions;

  constructor(domain: string, options: ConsulOptions) {
    this.domain = domain;
    this.#options = options;
  }

  explain(labels: readonly string[]): NameMeaning {
    const { kind, ...parts } = parseConsulName(labels);
    if (kind === "service" || kind === "virtual") return { kind, parts, ttlReason: "the service TTL" };
    return {
      kind,
      parts,
      ttlReason: kind === "query" ? "the prepared query's TTL, or else the service TTL" : "the node TTL",
    };
  }

  async resolve(request: NamingQuestion): Promise<Resolution> {
    const { question, soa, ttl, nameservers } = request;
    const name = parseConsulName(request.labels);
    if (name.kind === "apex") return this.#resolveApex(request);
    if (name.kind === "nameserver")
      return answer(addressAnswers(question, ttl.nodeSeconds, nameservers), soa, []);
    if (name.kind === "none") return negative(rcodes.NXDOMAIN, soa, []);
    const datacenter = this.#datacenterOf(name, request.datacenter);
    if (datacenter === undefined) return negative(rcodes.NXDOMAIN, soa, sourcesOf(name));
    switch (name.kind) {
      case "service":
        return serviceAnswers(request, name, datacenter, this.#options);
      case "query":
        return queryAnswers(request, name, datacenter, this.#options);
      case "node":
        return this.#resolveNode(request, name, datacenter);
      case "virtual":
        return this.#resolveVirtual(request, name, datacenter);
      case "container":
        return this.#resolveContainer(request, name, datacenter);
      case "address":
        return answer(addressAnswers(question, ttl.nodeSeconds, [name.ip]), soa, []);
      case "empty":
        return negative(rcodes.NOERROR, soa, []);
      default:
        return name satisfies never;
    }
  }

  #resolveApex({ question, soa, ttl, nameservers }: NamingQuestion): Resolution {
    if (question.type === typeNumbers.SOA || question.type === typeNumbers.ANY) {
      return found([{ ...soa, name: question.name }], []);
    }
    if (question.type !== typeNumbers.NS) return negative(rcodes.NOERROR, soa, []);
    const target = `ns.${this.domain}`;
    const glue = nameservers.map((ip) => addressRecord(target, ttl.nodeSeconds, ip));
    return found([nsRecord(question.name, ttl.nodeSeconds, target)], [], glue);
  }

  async #resolveNode(request: NamingQuestion, name: Of<"node">, datacenter: string): Promise<Resolution> {
    const { catalog } = this.#options;
    if (!catalog.federation?.names().includes(datacenter))
      return nodeAnswers(request, await catalog.node(name.name, datacenter), sourcesOf(name));
    const { found: node, staleSinceMs } = await catalog.federation.node(name.name, datacenter);
    return aged(
      await nodeAnswers(request, node, [changeKey(remoteChange(datacenter, "node", name.name))]),
      staleSinceMs,
    );
  }

  /** The name exists while the service does, healthy or not: its address then refuses connections at once. */
  async #resolveVirtual(
    { question, soa, ttl }: NamingQuestion,
    name: Of<"virtual">,
    datacenter: string,
  ): Promise<Resolution> {
    const ips = await this.#options.catalog.serviceAddresses(name.name, datacenter);
    if (ips.length === 0) return negative(rcodes.NXDOMAIN, soa, sourcesOf(name));
    return answer(addressAnswers(question, serviceTtl(ttl, name.name), ips), soa, sourcesOf(name));
  }

  async #resolveContainer(
    { question, soa, ttl }: NamingQuestion,
    name: Of<"container">,
    datacenter: string,
  ): Promise<Resolution> {
    const { catalog, containers } = this.#options;
    const lookUp = async () => catalog.container(name.name, name.network, datacenter);
    let ips = await lookUp();
    if (containers && ips.length === 0)
      ips = await containers.whileStarting(name.name, [name.network], lookUp);
    if (ips.length === 0) return negative(rcodes.NXDOMAIN, soa, sourcesOf(name));
    return answer(addressAnswers(question, ttl.nodeSeconds, ips), soa, sourcesOf(name));
  }

  /** Returns the requested datacenter or our own; undefined if it does not exist or has no names of this kind. */
  #datacenterOf(
    { kind, datacenter: requested }: Extract<ConsulName, { datacenter: unknown }>,
    own: string,
  ): string | undefined {
    if (requested === undefined || requested === own) return own;
    const { catalog } = this.#options;
    if (federatedKinds.has(kind) && catalog.federation?.names().includes(requested)) return requested;
    return catalog.datacenters().includes(requested) ? requested : undefined;
  }
}

function nodeAnswers(
  { question, soa, ttl, follow }: NamingQuestion,
  node: NodeAnswer | undefined,
  dependsOn: readonly string[],
): Resolution | Promise<Resolution> {
  if (!node?.up) return negative(rcodes.NXDOMAIN, soa, dependsOn);
  const target = node.hostName?.replace(/\.$/, "");
  if (target !== undefined) {
    const alias = [record(question.name, ttl.nodeSeconds, { kind: "CNAME", target })];
    if (isAddressType(question.type)) return follow(target, alias, dependsOn);
    if (question.type === typeNumbers.CNAME) return answer(alias, soa, dependsOn);
  }
  const answers =
    question.type === typeNumbers.TXT
      ? metadataRecords(question.name, ttl.nodeSeconds, node.meta)
      : addressAnswers(question, ttl.nodeSeconds, node.addresses);
  return answer(answers, soa, dependsOn);
}

function sourcesOf(name: ConsulName): readonly string[] {
  if (name.kind === "service" || name.kind === "query" || name.kind === "node")
    return [changeKey({ kind: name.kind, name: name.name })];
  if (name.kind === "virtual") return [changeKey({ kind: "service-address", name: name.name })];
  return name.kind === "container"
    ? [changeKey({ kind: "container", name: name.name, network: name.network })]
    : [];
}

/**
 * Returns a node's metadata as TXT records, as in Consul: `key=value` (RFC 1464), or only the value for keys that start
 * with `rfc1035-`.
 */
function metadataRecords(
  owner: string,
  ttlSeconds: number,
  meta: Readonly<Record<string, string>>,
): DnsRecord[] {
  return Object.entries(meta).map(([key, value]) => {
    const text = key.startsWith("rfc1035-") ? value : `${escapeKey(key)}=${value}`;
    return record(owner, ttlSeconds, { kind: "TXT", texts: textStrings(text) });
  });
}

/** RFC 1464: `=` and the backquote are escaped in the attribute name. */
function escapeKey(key: string): string {
  return key.replace(/[`=]/g, "`$&");
}

/**
 * Finds the naming scheme of a question and follows the CNAMEs of its answer. Pure except for the reads that it awaits:
 * the same question, catalog and random numbers give the same answer. It answers names in our domains and reverse names
 * of addresses in the catalog. For other names it returns undefined, and the forwarder decides.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { ServiceInstance } from "../catalog/catalog-reader.ts";
import { anyInstance, type ChoicePolicy, chooseInstances } from "../catalog/choose-instances.ts";
import { clientInstances, type FabricNetworks } from "../catalog/client-instances.ts";
import { ConsulNaming } from "../consul/consul-naming.ts";
import type { ConsulOptions } from "../consul/instance-answers.ts";
import { domainOf, type NamingScheme } from "../naming/naming-scheme.ts";
import { addressAnswers, isAddressType, soaRecord } from "../naming/records.ts";
import { answer, found, type Resolution } from "../naming/resolution.ts";
import type { TtlPolicy } from "../naming/service-records.ts";
import type { DnsRecord, Question } from "../wire/message.ts";
import { lowerName, nameFromLabels, nameLabels } from "../wire/name.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import {
  type BeforeDocker,
  existsOutside,
  type Neighbours,
  type OutsideLookup,
  type ReservedName,
} from "./neighbours.ts";

export interface ResolverOptions extends ConsulOptions, ChoicePolicy {
  /**
   * Domains of Consul's naming scheme, in lower case, without the final dot. The first one is used in answers to reverse
   * questions.
   */
  readonly domains: readonly [string, ...string[]];
  /** Other naming schemes, each with its own domain. */
  readonly namingSchemes: readonly NamingScheme[];
  readonly datacenter: string;
  /** Addresses of `ns.<domain>`, on which this server listens. */
  readonly nameserverAddresses: () => readonly Ip[];
  /** Address pools of the fabric; this server is authoritative for their reverse names. */
  readonly reversePools: () => readonly Cidr[];
  readonly neighbours: Neighbours;
  /** Absent: every client reaches every instance. */
  readonly networks?: Pick<FabricNetworks, "reach" | "tenancy" | "isHeld" | "noteUsed"> | undefined;
  /** Set if all clients are containers of one tenant. `sourcesOf` completes the sources of an answer for the cache. */
  readonly tenant?: { readonly name: string; sourcesOf(sources: readonly string[]): readonly string[] };
  readonly ttl: TtlPolicy;
  readonly clock: Clock;
  readonly random: () => number;
  /** Called for stored data that an answer leaves out, for example because it is invalid. */
  readonly onIgnored?: (reason: string) => void;
}

interface Origin {
  readonly client: Ip | undefined;
  /** Subnet of the client on whose behalf a resolver asks (RFC 7871). */
  readonly subnet: Cidr | undefined;
  /** Set for the query of a container, but not for the names that it leads to. */
  readonly outside?: OutsideLookup | undefined;
  /** Called when other clients may get another answer. */
  readonly onDivided: () => void;
  /** Number of CNAMEs followed. */
  readonly depth: number;
  /** Owners of these CNAMEs, in lower case. */
  readonly visited?: readonly string[];
}

/** Maximum number of CNAMEs in our own domains that are followed for one answer. */
const chaseDepthMax = 10;

/** Loaded with the first reverse query. */
let reverseLookup: typeof import("./reverse-answers.ts") | undefined;
/** Loaded with the first query of a container. */
let neighbourLookup: typeof import("./neighbour-addresses.ts") | undefined;
/** Loaded with the first query that was meant for Docker's resolver. */
let beforeDocker: typeof import("./before-docker.ts") | undefined;

export class Resolver {
  readonly #options: ResolverOptions;
  readonly #schemes: readonly NamingScheme[];
  readonly #domains: readonly string[];
  readonly #serial: () => number;

  /** @param serial returns the serial number of the zones */
  constructor(options: ResolverOptions, serial: () => number) {
    this.#options = options;
    this.#serial = serial;
    this.#schemes = [
      ...options.domains.map((domain) => new ConsulNaming(domain, options)),
      ...options.namingSchemes,
    ];
    this.#domains = this.#schemes.map(({ domain }) => domain);
  }

  /** Returns undefined for names outside our domains. The caller checks class and opcode. */
  async resolve(
    question: Question,
    client?: Ip,
    subnet?: Cidr,
    outside?: OutsideLookup,
  ): Promise<Resolution | undefined> {
    let isDivided = false;
    const onDivided = () => {
      isDivided = true;
    };
    const resolution = await this.#resolveAt(question, {
      client,
      subnet,
      outside,
      onDivided,
      depth: 0,
    }).catch(async (error: unknown) => {
      // A node without a server still has the names of its LAN.
      if (this.schemeOf(nameLabels(lowerName(question.name))) || !(await existsOutside(outside))) throw error;
      return undefined;
    });
    // The cache does not tell networks apart, and takes no answer without dependencies.
    if (resolution && isDivided) return { ...resolution, dependsOn: [] };
    const { tenant } = this.#options;
    return resolution && tenant
      ? { ...resolution, dependsOn: tenant.sourcesOf(resolution.dependsOn) }
      : resolution;
  }

  /** Returns the naming scheme of a name; undefined for names outside our domains. */
  schemeOf(labels: readonly string[]): NamingScheme | undefined {
    const domain = domainOf(labels, this.#domains);
    return this.#schemes.find((each) => each.domain === domain);
  }

  /** Returns false unless Heddle answers a question that was meant for Docker's resolver. */
  async precedesDocker(
    question: Question,
    client: Ip,
    rules: BeforeDocker,
    outside?: OutsideLookup,
  ): Promise<ReservedName | boolean> {
    const name = lowerName(question.name);
    if (isAddressType(question.type)) {
      beforeDocker ??= await import("./before-docker.ts");
      const verdict = await beforeDocker.precedesDocker(this.#options, name, client, rules);
      if (verdict !== undefined) return verdict;
    }
    if (rules.hasOwnDomains || !this.schemeOf(nameLabels(name)))
      return this.namesContainer(question, client, outside);
    // Docker's server may forward our domain to a real Consul.
    return (await this.resolve(question, client, undefined, outside))?.rcode === rcodes.NOERROR;
  }

  /** Returns true if Docker itself would answer the question, were all containers on the client's host. */
  async namesContainer(question: Question, client: Ip, outside?: OutsideLookup): Promise<boolean> {
    // The place of a container goes with its name.
    const asked = question.type === typeNumbers.TXT ? { ...question, type: typeNumbers.PTR } : question;
    const reverse = await this.#resolveReverse(asked, nameLabels(lowerName(question.name)), client);
    if (reverse?.rcode !== rcodes.NOERROR)
      return (await this.resolveNeighbour(question, client, outside)) !== undefined;
    // Only Docker's form of a reverse name lacks our domain.
    return reverse.answers.some(
      ({ data }) => data.kind === "PTR" && !this.schemeOf(nameLabels(lowerName(data.target))),
    );
  }

  /**
   * Returns true if a starting container turns out to have this name with a dot. Such a name is usually an outside one, so
   * the caller asks only if the upstream servers have not confirmed it.
   */
  async isLateName(question: Question, client: Ip, outside?: OutsideLookup): Promise<boolean> {
    const { containers, neighbours } = this.#options;
    const name = lowerName(question.name);
    if (!containers || !name.includes(".") || !isAddressType(question.type)) return false;
    const lookUp = () => this.#neighbourAddresses(question, client, outside, false);
    const isForeign = () => existsOutside(outside);
    const networks = neighbours.networksOf(client);
    // The start may have ended while the upstream servers were asked.
    return lookUp()
      .then((ips) => (ips.length > 0 ? ips : containers.whileStarting(name, networks, lookUp, isForeign)))
      .then(
        (ips) => ips.length > 0,
        () => false,
      );
  }

  isContainer(client: Ip): boolean {
    return this.#options.neighbours.networksOf(client).length > 0;
  }

  /**
   * Returns true for one of our names with a search domain appended, if the name itself exists. A client's search list
   * turns `web.service.consul` into `web.service.consul.corp.example`, and its neighbour `db` into `db.corp.example`.
   */
  async hasSearchDomain(question: Question, client: Ip): Promise<boolean> {
    const labels = nameLabels(question.name);
    for (let length = labels.length - 1; length > 0; length--) {
      const begin = labels.slice(0, length);
      const domain = domainOf(begin.map(lowerName), this.#domains);
      // Names such as `consul.corp.example` and `ns.consul.corp.example` usually belong to machines.
      if (domain !== undefined && length < domain.split(".").length + 2) continue;
      const plain = await this.resolve({ ...question, name: nameFromLabels(begin) }, client);
      if (plain?.rcode === rcodes.NOERROR) return true;
    }
    return false;
  }

  async #resolveAt(question: Question, origin: Origin): Promise<Resolution | undefined> {
    const labels = nameLabels(lowerName(question.name));
    const scheme = this.schemeOf(labels);
    const own = scheme
      ? await this.#resolveBelow(scheme, question, labels, { ...origin, outside: undefined })
      : await this.#resolveReverse(question, labels, origin.client);
    if (own?.isOfMachine && origin.outside) {
      origin.onDivided();
      if (await existsOutside(origin.outside)) return undefined;
    }
    // An alias may also end in `.home.arpa`, or in one of our domains.
    if (!origin.client || (own && own.rcode !== rcodes.NXDOMAIN)) return own;
    return (await this.resolveNeighbour(question, origin.client, origin.outside)) ?? own;
  }

  #resolveBelow(
    scheme: NamingScheme,
    question: Question,
    labels: readonly string[],
    origin: Origin,
  ): Promise<Resolution> {
    const { domain } = scheme;
    const { catalog, datacenter, ttl, random, nameserverAddresses } = this.#options;
    const left = labels.slice(0, labels.length - domain.split(".").length);
    // In the case of the question, so that all names compress against it.
    const zone = nameFromLabels(nameLabels(question.name).slice(left.length));
    return scheme.resolve({
      question,
      labels: left,
      domain,
      soa: this.#soa(zone, zone),
      client: origin.client,
      subnet: origin.subnet,
      tenant: this.#options.tenant?.name,
      catalog,
      datacenter,
      ttl,
      forClient: (all) => this.#forClient(all, origin),
      choose: (all, selector = anyInstance) => chooseInstances(this.#options, all, selector, origin.client),
      random,
      nameservers: nameserverAddresses(),
      onIgnored: this.#options.onIgnored,
      follow: (alias, answers, dependsOn) => this.#follow(question, origin, alias, answers, dependsOn),
      lookup: async (name, type) => {
        if (!this.schemeOf(nameLabels(lowerName(name))) || origin.depth >= chaseDepthMax) return undefined;
        return this.#resolveAt({ ...question, name, type }, { ...origin, depth: origin.depth + 1 });
      },
    });
  }

  #forClient(all: readonly ServiceInstance[], { client, onDivided }: Origin) {
    const reach = this.#options.networks?.reach();
    const from = () => (client ? this.#options.neighbours.networksOf(client) : []);
    const instances = reach && clientInstances(reach, all, from);
    if (!instances) return { instances: all };
    onDivided();
    return { instances, networks: from() };
  }

  /** The answer depends on the client, so it is never cached. @param known the addresses, if the catalog lacks them */
  async resolveNeighbour(
    question: Question,
    client: Ip,
    outside?: OutsideLookup,
    known?: readonly Ip[],
  ): Promise<Resolution | undefined> {
    const { ttl, domains } = this.#options;
    const name = lowerName(question.name);
    const ips = known ?? (await this.#neighbourAddresses(question, client, outside, true));
    if (ips.length === 0) return undefined;
    return answer(addressAnswers(question, ttl.nodeSeconds, ips), this.#soa(name, domains[0]), []);
  }

  async #neighbourAddresses(
    { name, type }: Question,
    client: Ip,
    outside: OutsideLookup | undefined,
    mayWait: boolean,
  ): Promise<readonly Ip[]> {
    if (!this.isContainer(client)) return [];
    neighbourLookup ??= await import("./neighbour-addresses.ts");
    return neighbourLookup.neighbourAddresses(this.#options, {
      name: lowerName(name),
      type,
      client,
      outside,
      mayWait,
    });
  }

  async #resolveReverse(
    question: Question,
    labels: readonly string[],
    client?: Ip,
  ): Promise<Resolution | undefined> {
    if (labels.at(-1) !== "arpa") return undefined;
    const { domains, reversePools, ttl, neighbours } = this.#options;
    reverseLookup ??= await import("./reverse-answers.ts");
    return reverseLookup.reverseAnswers(question, labels, {
      ...this.#options,
      dockerClient: client && (await neighbours.dockerClientAt?.(client)),
      pools: reversePools(),
      domain: domains[0],
      ttlSeconds: ttl.nodeSeconds,
      soa: (zone) => this.#soa(zone, domains[0]),
    });
  }

  async #follow(
    question: Question,
    origin: Origin,
    alias: string,
    answers: readonly DnsRecord[],
    dependsOn: readonly string[],
  ): Promise<Resolution> {
    const first = { ...found(answers, dependsOn), anyOrder: false };
    if (!this.schemeOf(nameLabels(lowerName(alias)))) return { ...first, chase: alias };
    const visited = [...(origin.visited ?? []), lowerName(question.name)];
    if (origin.depth >= chaseDepthMax || visited.includes(lowerName(alias))) return first;
    const further = { ...origin, depth: origin.depth + 1, visited };
    const next = await this.#resolveAt({ ...question, name: alias }, further);
    if (!next) return first;
    return {
      ...next,
      answers: [...answers, ...next.answers],
      dependsOn: [...dependsOn, ...next.dependsOn],
      anyOrder: false,
    };
  }

  #soa(apex: string, domain: string): DnsRecord {
    const { negativeSeconds } = this.#options.ttl;
    return soaRecord({ apex, domain, serial: this.#serial(), negativeSeconds });
  }
}

/**
 * A node's DNS. One listener serves the host. Another serves containers on their gateway address, which is the same on
 * every node, and exists once the overlay has added it to loopback. The second listener may fail at first, because the
 * address is missing or port 53 is in use. It is then retried, and never prevents the node from working.
 */

import { type ComponentStatus, type Metric, problemRows, statusRow } from "../../../api/index.ts";
import { type Cidr, cidrContains, hostCidr, type Ip, isLoopback, parseIp } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { faultOf, isFabricError } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import {
  type BeforeDocker,
  type CatalogReader,
  type ClientLocation,
  type ContainerDirectory,
  type DnsServer,
  type DnsStats,
  dnsLimitDefaults,
  dnsServer,
  type ExplainQuestion,
  type Explanation,
  type FabricNetworks,
  type ForwardOptions,
  type LookupGuard,
  LoopWatch,
  type NameServer,
  type NamingScheme,
  type Neighbours,
  type TlsOptions,
} from "../../../dns/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import { type HostPort, isWildcard, printHostPort } from "../../process/host-port.ts";
import type { ProcessLimits } from "../../process/limits.ts";
import type { Log } from "../../process/log.ts";
import type { AnswerOptions } from "../../process/options.ts";
import type { Teardown } from "../../process/teardown.ts";
import { dnsMetrics } from "./dns-meter.ts";
import { faultOfHidden } from "./guarded-catalog.ts";
import type { GuestClients } from "./hooks.ts";

type Failing = NonNullable<DnsStats["forward"]["failing"]>[number];

export interface DnsServiceOptions {
  readonly limits?: ProcessLimits["dns"];
  readonly catalog: CatalogReader;
  /** Number of names that the node follows. */
  readonly nameCount: () => number;
  /** Returns the reason while ACLs hide the names of all services. */
  readonly whyAllHidden: () => string | undefined;
  readonly node: string;
  readonly zone: string;
  readonly answers: AnswerOptions;
  readonly namingSchemes: readonly NamingScheme[];
  readonly clock: Clock;
  readonly kernel: Pick<Kernel, "addresses" | "events">;
  readonly datacenter: string;
  /** The domains of Consul's names. Default: those that every fabric has. */
  readonly domains?: readonly string[];
  readonly listen: HostPort;
  /** Further addresses for the host, which may appear after the start, as that of Docker's bridge does. */
  readonly further?: readonly HostPort[];
  /** Default: the name servers in /etc/resolv.conf. */
  readonly upstream?: readonly NameServer[];
  readonly forwardZones: NonNullable<ForwardOptions["zones"]>;
  /** For the host's listener and, on port 853, for the containers' one. If absent, DNS over TLS is off. */
  readonly dnsTls?: TlsOptions;
  /** Pools of the fabric, whose clients may also resolve other names. */
  readonly pools: () => readonly Cidr[];
  /** Applies network policies to the lookups of those clients, on both listeners. */
  readonly guard: LookupGuard | undefined;
  readonly neighbours: Neighbours;
  readonly containers: ContainerDirectory;
  readonly networks: FabricNetworks;
  /** Returns true for a container that has only internal networks, and therefore gets no outside names. */
  readonly isConfined: (client: Ip) => boolean;
  /** Returns true for the address of a container that Docker has attached to the fabric. */
  readonly isOfDocker: (client: Ip) => boolean;
  /** Containers outside of the fabric, which may resolve other names on the containers' listener. */
  readonly guests: GuestClients | undefined;
  /** Returns the location of the clients in a subnet. */
  readonly whereIs: (subnet: Cidr) => ClientLocation | undefined;
  readonly log: Log;
}

const gatewayListen = { ip: gateway4, port: 53 } as const;
const untilJoined = `${printHostPort(gatewayListen)} opens when the node has joined`;
const retryMs = 2000;

/** A wildcard stands for several listeners, and the status describes that on loopback. */
function firstAddress(listen: HostPort): HostPort {
  return isWildcard(listen) ? { ip: parseIp("127.0.0.1"), port: listen.port } : listen;
}

export class DnsService {
  readonly #options: DnsServiceOptions;
  readonly #watch = new LoopWatch();
  readonly #host: DnsServer;
  #further: { readonly server: DnsServer; readonly address: HostPort } | undefined;
  readonly #closers: (() => Promise<void>)[] = [];
  #gateway: DnsServer | undefined;
  #gatewayProblem: unknown = untilJoined;
  #retry: Timer | undefined;
  #stopped = false;

  static async start(options: DnsServiceOptions, teardown: Teardown): Promise<DnsService> {
    const names = new DnsService(options);
    await names.#host.start();
    teardown.add("DNS", () => names.#stop());
    await names.#spread((address) => address);
    return names;
  }

  private constructor(options: DnsServiceOptions) {
    this.#options = options;
    this.#host = this.#server(firstAddress(options.listen));
  }

  /** Explains an answer of the host's listener; the containers' one answers the same. */
  explain(question: ExplainQuestion): Promise<Explanation> {
    return this.#host.explain(question);
  }

  /** Returns the reply if Heddle answers a query that was meant for Docker's resolver. */
  answerForContainer(query: Uint8Array, client: Ip, rules: BeforeDocker): Promise<Uint8Array | undefined> {
    return (this.#gateway ?? this.#host).answerForContainer(query, client, rules);
  }

  components(): readonly ComponentStatus[] {
    const { nameCount } = this.#options;
    const listen = this.#further?.address ?? this.#options.listen;
    const host = (this.#further?.server ?? this.#host).stats();
    const containers = this.#gateway?.stats();
    const failing = [host, containers].flatMap((stats) => stats?.forward.failing ?? []);
    const { upstreams } = host.forward;
    const circle = upstreams.length > 0 && upstreams.every(({ loops }) => loops);
    const problems: Problem[] = [];
    if (!this.#gateway)
      problems.push({ code: "dns-not-for-containers", facts: faultOf(this.#gatewayProblem) });
    if (circle) problems.push({ code: "dns-loop", facts: { server: upstreams[0]?.server } });
    const hidden = this.#options.whyAllHidden();
    const gateway = this.#gateway ? `, ${printHostPort(gatewayListen)} for containers` : "";
    return [
      statusRow("dns", problems, {
        lead: `${printHostPort(listen)}${gateway}`,
        details: { names: nameCount(), host, containers },
      }),
      // Components of their own, because the node is ready for containers all the same.
      ...problemRows(
        "upstream dns",
        upstreamFindings(
          failing,
          this.#options.upstream !== undefined,
          failing.length > 0 && Boolean(this.#options.guests?.servers().length),
        ),
      ),
      ...problemRows("names", hidden ? [{ code: "names-hidden", facts: faultOfHidden(hidden) }] : []),
    ];
  }

  metrics(): readonly Metric[] {
    return dnsMetrics({ host: this.#further?.server ?? this.#host, containers: this.#gateway });
  }

  #server(listen: HostPort, hasTls = true): DnsServer {
    const {
      catalog,
      clock,
      datacenter,
      node,
      answers,
      namingSchemes,
      upstream,
      forwardZones,
      dnsTls,
      pools,
      neighbours,
      isConfined,
      whereIs,
      log,
    } = this.#options;
    const guests = listen === gatewayListen ? this.#options.guests : undefined;
    return dnsServer({
      listen: [{ address: listen.ip, port: listen.port }],
      catalog,
      datacenter,
      clock,
      ...(this.#options.domains && { domains: this.#options.domains }),
      reversePools: pools,
      neighbours,
      containers: this.#options.containers,
      networks: this.#options.networks,
      whereIs,
      health: { panicThreshold: answers.panicThreshold },
      ttl: answers.ttl ?? {},
      namingSchemes,
      skydnsStubs: answers.namingSchemes.skydnsStubs,
      subset: { instancesMax: answers.subsetMax, node, zone: this.#options.zone },
      unlimited: () => [hostCidr(gateway4), ...pools(), ...(guests?.subnets() ?? [])],
      limits: {
        ...(isLoopback(listen.ip) && { udpBytesMax: dnsLimitDefaults.loopbackUdpBytesMax }),
        ...this.#options.limits,
      },
      ...(dnsTls && hasTls && { tls: dnsTls }),
      forward: {
        // A container in the host's network sends from the address that it asks.
        allowed: (client) =>
          isLoopback(client) ||
          client === gateway4 ||
          (pools().some((pool) => cidrContains(pool, client)) && !isConfined(client)) ||
          guests?.has(client) === true,
        ...(this.#options.guard && { guard: this.#options.guard }),
        zones: forwardZones,
        watch: this.#watch,
        ...(upstream
          ? { servers: upstream }
          : guests && { serversOf: (client) => this.#serversOfDocker(guests, client) }),
      },
      log: (level, message, details) => log[level](details, `dns: ${message}`),
    });
  }

  #serversOfDocker(guests: GuestClients, client: Ip): readonly NameServer[] | undefined {
    const isOfDocker = client === gateway4 || this.#options.isOfDocker(client) || guests.has(client);
    const servers = isOfDocker ? guests.servers() : [];
    return servers.length > 0 ? servers.map((address) => ({ address, port: 53 })) : undefined;
  }

  /** Opens the host's listeners a second time, at other addresses. @throws DNS_LISTEN */
  async listenAlso(addressFor: (listener: HostPort) => HostPort): Promise<void> {
    const address = addressFor(this.#options.listen);
    const server = this.#server(firstAddress(address), false);
    await server.start();
    if (this.#stopped) return server.stop();
    this.#further = { server, address };
    await this.#spread(addressFor);
  }

  async #spread(addressFor: (listener: HostPort) => HostPort): Promise<void> {
    const { kernel, clock, listen, further = [] } = this.#options;
    if (!isWildcard(listen) && further.length === 0) return;
    const { listenOnEveryAddress } = await import("./every-address.ts");
    const listeners = [listen, ...further].map(addressFor);
    const taken = [firstAddress(addressFor(listen)), gatewayListen];
    const serverAt = (address: HostPort) => this.#server(address, false);
    this.#closers.push(await listenOnEveryAddress({ listeners, taken, kernel, clock, serverAt }));
  }

  /** Listens on the containers' gateway address, now or as soon as it is available. */
  async serveContainers(): Promise<void> {
    if (this.#gateway) return;
    this.#retry?.cancel();
    const server = this.#server(gatewayListen);
    try {
      await server.start();
      if (this.#stopped) return await server.stop();
      this.#gateway = server;
    } catch (error) {
      // The agent adds this address itself, so the error's advice to add it would mislead.
      const isMissing = isFabricError(error) && error.details["errno"] === "EADDRNOTAVAIL";
      this.#gatewayProblem = isMissing ? untilJoined : error;
      this.#retry = this.#options.clock.setTimer(retryMs, () =>
        detach("serve DNS to containers", this.serveContainers()),
      );
    }
  }

  async #stop(): Promise<void> {
    this.#stopped = true;
    for (const close of this.#closers) await close();
    this.#retry?.cancel();
    await Promise.all([this.#host.stop(), this.#gateway?.stop(), this.#further?.server.stop()]);
  }
}

/**
 * Describes the failures of upstream name servers for the row `upstream dns`.
 * A host without an uplink still has servers in /etc/resolv.conf, so those count only when they are missed. A server
 * that an operator has named always counts.
 *
 * @param all of both listeners, which ask the same servers
 * @param isUpstreamGiven the agent runs with `--upstream`
 * @param hasDocker Docker's containers have servers of their own
 */
function upstreamFindings(all: readonly Failing[], isUpstreamGiven: boolean, hasDocker: boolean): Problem[] {
  const counted = all.filter(({ zones, isMissed }) => isMissed || isUpstreamGiven || !zones.includes(""));
  const distinct = new Map(counted.map((each) => [`${each.server} ${each.isStub}`, each]));
  return [...distinct.values()].map((each) => ({
    code: "dns-upstream-failing",
    facts: { ...each, isUpstreamGiven, hasDocker },
  }));
}

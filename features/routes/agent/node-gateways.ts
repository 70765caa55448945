/** The gateway that this node uses for each of its routes. It gives the probes what the node knows of its own exits and tunnels. */
import { type Cidr, cidrContains } from "../../../base/addr/index.ts";
import { backendOf } from "../../../overlay/index.ts";
import { routeLimits } from "../limits.ts";
import type { Exits } from "./exits.ts";
import type { FollowedRoutes, Sources } from "./followed-routes.ts";
import type { Answer } from "./gateway-choice.ts";
import { GatewayProbes } from "./gateway-probes.ts";
import { lossOffset } from "./marks.ts";
import type { Memory } from "./memory.ts";
import type { LostClient } from "./prompts.ts";
import type { Departure } from "./route-flows.ts";
import type { RouteState } from "./routes-row.ts";
import type { Involvement } from "./routing.ts";

export interface RoundResult {
  readonly departures: readonly Departure[];
  /** The ranges to which this node's clients may have lost connections. */
  readonly broken: readonly Cidr[];
}

export class NodeGateways {
  readonly probes: GatewayProbes;
  readonly #sources: Sources;
  readonly #followed: FollowedRoutes;
  readonly #exits: Exits;
  readonly #blocked: () => readonly Cidr[];
  /** The breaks of each range that a round has returned. */
  #breaks: ReadonlyMap<Cidr, number> = new Map();

  constructor(sources: Sources, followed: FollowedRoutes, exits: Exits, blocked: () => readonly Cidr[]) {
    this.probes = new GatewayProbes(sources.kernel);
    this.#sources = sources;
    this.#followed = followed;
    this.#exits = exits;
    this.#blocked = blocked;
  }

  get chosen(): Memory["chosen"] {
    return [...this.probes.choices].flatMap(([range, { chosen }]) =>
      chosen ? [[range, chosen] as const] : [],
    );
  }

  /** A gateway begins with its own exit. A relay chooses like its clients, because its choice overrules theirs. */
  follow(): void {
    const { self, involvements } = this.#followed;
    this.probes.follow(
      involvements.map(({ route: { range }, gateways, isRelay }) =>
        gateways.includes(self) && !isRelay
          ? { range, gateways: [...new Set([self, ...gateways])], first: self }
          : { range, gateways },
      ),
    );
  }

  states(): RouteState[] {
    const { self, involvements, isMember } = this.#followed;
    return involvements.map((involvement) => {
      const { route, gateways } = involvement;
      const way = gateways.includes(self) ? this.#exits.wayTo(route.range) : undefined;
      // A node without a lease reaches no other, and says so in another row.
      const silent = isMember ? (this.probes.choices.get(route.range)?.failed ?? []) : [];
      const hasFailed = (name: string) =>
        !gateways.includes(name) || silent.includes(name) || (name === self && way?.problem !== undefined);
      return { route, gateway: this.gatewayOf(involvement), failed: route.via.filter(hasFailed), way };
    });
  }

  /** A gateway uses only another that answers, so two of them never keep sending a packet in a circle. */
  gatewayOf({ route: { range }, gateways }: Involvement): string | undefined {
    const { self } = this.#followed;
    const { current, isSilent } = this.probes.choices.get(range) ?? {};
    if (current === self) return this.#ownAnswer(range) === "none" ? undefined : current;
    return gateways.includes(self) && isSilent ? undefined : current;
  }

  round(): RoundResult {
    const followed = this.#followed;
    const { self, transit, isRelay } = followed;
    const farewells = this.probes.round({
      self,
      isRelay,
      addressOf: (node) => transit.get(node)?.[4],
      ownAnswer: (range) => this.#ownAnswer(range),
      lacksTunnel: (range, gateway) => this.#lacksWireguard(range, gateway),
    });
    const before = this.#breaks;
    this.#breaks = new Map([...this.probes.choices].map(([range, { breaks }]) => [range, breaks]));
    const nodes = new Map(
      farewells.length > 0 ? transit.entries().map(([node, each]) => [each[4], node]) : [],
    );
    return {
      departures: farewells.flatMap(({ range, from }) => {
        const node = nodes.get(from);
        return node ? { range, clients: followed.clientsOf(node) } : [];
      }),
      broken: [...this.#breaks].flatMap(([range, breaks]) =>
        breaks > (before.get(range) ?? 0) ? range : [],
      ),
    };
  }

  /** A relay keeps its own exit while it is cut off. It would then overrule the nodes that have moved, so it follows them when it is idle. */
  rejoin(busy: ReadonlySet<Cidr>): void {
    const { self, isRelay } = this.#followed;
    for (const [range, choice] of isRelay ? this.probes.choices : [])
      if (choice.chosen === self && !busy.has(range)) choice.rejoin();
  }

  /** Tells the clients' nodes to prompt them, because no node accepts a SYN from a range. */
  reportLosses(losses: readonly LostClient[]): void {
    const followed = this.#followed;
    const { transit, self } = followed;
    for (const range of this.probes.choices.keys()) {
      const clients = new Set(
        losses.flatMap(({ client, server }) => (cidrContains(range, server) ? client : [])),
      );
      for (const node of new Set(clients.values().map((client) => followed.nodeOf(client))))
        this.probes.tell(transit.get(self)?.[4], transit.get(node ?? "")?.[4], range, lossOffset);
    }
  }

  #ownAnswer(range: Cidr): Answer {
    const way = this.#exits.wayTo(range);
    if (!way || way.problem !== undefined) return "none";
    // The clients behind a relay cannot pass it over, so it does that for them.
    return this.#followed.isRelay && this.#blocked().includes(range) ? "impaired" : "sound";
  }

  /** The gateway's agent answers the probes of the mesh, so only an answer through VXLAN shows that WireGuard is at fault. */
  #lacksWireguard(range: Cidr, gateway: string): boolean {
    const { wireguard, clock } = this.#sources;
    const path = wireguard.pathTo(gateway);
    if (path?.wireguard.way !== "silent" || path.way === "silent") return false;
    const { history, sinceMs } = path.wireguard;
    if (history.length === 0 && clock.wallMs() - sinceMs < routeLimits.firstHandshakeMs) return false;
    const used = this.#followed.usedNetworks();
    const { networks = [], isRelay } =
      this.#followed.involvements.find(({ route }) => route.range === range) ?? {};
    return networks.some((network) => (isRelay || used.has(network.name)) && backendOf(network)?.encrypts);
  }
}

/**
 * Probes the gateways of this node's routes. A probe is a TCP SYN between two transit addresses, so it takes the tunnel and the
 * relay of the route's packets. The gateway's kernel answers with a reset, if it serves the range that the sequence number
 * names and its node lease has not ended. No server takes part, and nothing is sent into the range.
 *
 * Cost: one probe of 44 bytes per second, route and gateway, and one farewell per ten seconds and spare.
 */
import { type Cidr, cidrOverlaps, type Ip } from "../../../base/addr/index.ts";
import { type Fault, faultOf, isFabricError } from "../../../base/errors/index.ts";
import type { Kernel, SynSegment, SynSocket } from "../../../kernel/index.ts";
import { type Answer, GatewayChoice } from "./gateway-choice.ts";
import {
  blockedOffset,
  farewellOffset,
  gatewayLogGroup,
  gatewayProbeBytes,
  gatewayProbePorts,
  inUseOffset,
  lossOffset,
  probeSequence,
  probeWindows,
} from "./marks.ts";

export interface ProbedRoute {
  readonly range: Cidr;
  /** In the order in which they are tried; may include this node. */
  readonly gateways: readonly string[];
  /** The gateway to begin with, if it does not depend on the other nodes. */
  readonly first?: string | undefined;
}

export interface RoundFacts {
  readonly self: string;
  readonly isRelay: boolean;
  /** Returns the transit address of a node. */
  addressOf(node: string): Ip | undefined;
  ownAnswer(range: Cidr): Answer;
  /** True if the route needs another tunnel too, which is silent. */
  lacksTunnel(range: Cidr, gateway: string): boolean;
}

/** A node sends its packets for the range to another gateway. */
export interface Farewell {
  readonly range: Cidr;
  /** Its transit address. */
  readonly from: Ip;
}

const answerPorts = { sourcePort: gatewayProbePorts.port, port: gatewayProbePorts.sourcePort };

export class GatewayProbes {
  readonly #kernel: Pick<Kernel, "openSynSocket">;
  #socket: SynSocket | undefined;
  #choices: ReadonlyMap<Cidr, GatewayChoice> = new Map();
  /** Why no probes are sent. Each route then keeps its gateway. */
  problem: Fault | undefined;

  constructor(kernel: Pick<Kernel, "openSynSocket">) {
    this.#kernel = kernel;
  }

  get choices(): ReadonlyMap<Cidr, GatewayChoice> {
    return this.#choices;
  }

  /** Takes the gateways of the previous process. `follow` must be next. */
  resume(chosen: readonly (readonly [Cidr, string])[], isRebooted: boolean): void {
    this.#choices = new Map(
      chosen.map(([range, name]) => [range, new GatewayChoice(isRebooted ? undefined : name, name)]),
    );
  }

  /** True while the first choice for the range waits for answers. */
  isDue(range: Cidr): boolean {
    return this.#choices.get(range)?.isDue === true && this.#open() !== undefined;
  }

  /** Replaces the routes. One that takes over addresses of another takes over its gateway too. */
  follow(routes: readonly ProbedRoute[]): void {
    const choices = routes.map(({ range, gateways, first }) => {
      const [, before] = [...this.#choices].find(([each]) => cidrOverlaps(each, range)) ?? [];
      const known = this.#choices.get(range);
      const choice = known && (known.chosen || !first) ? known : new GatewayChoice(before?.chosen ?? first);
      choice.follow(gateways);
      return [range, choice] as const;
    });
    this.#choices = new Map(choices);
  }

  /** Reads the answers of the last round, and begins the next. Returns the farewells that have arrived. */
  round({ self, isRelay, addressOf, ownAnswer, lacksTunnel }: RoundFacts): Farewell[] {
    const resets = this.#open()?.resets();
    const source = addressOf(self);
    if (!resets || !source) return [];
    const answers = new Set(resets.map(({ source: gateway, ack }) => `${gateway} ${ack}`));
    return [...this.#choices].flatMap(([range, choice]) => {
      const ack = probeSequence(range) + 1;
      const { probes, farewells } = choice.round((name) => {
        if (name === self) return ownAnswer(range);
        const has = (offset: number) => answers.has(`${addressOf(name)} ${ack + offset}`);
        if (has(blockedOffset)) return "impaired";
        if (!has(0)) return "none";
        if (lacksTunnel(range, name)) return "impaired";
        return has(inUseOffset) ? "in use" : "sound";
      });
      if (answers.has(`${addressOf(choice.chosen ?? "")} ${ack + lossOffset}`)) choice.noteLoss();
      const send = (gateway: string, offset: number) => {
        const destination = addressOf(gateway);
        const window = gateway === choice.chosen ? probeWindows.used : probeWindows.spare;
        const probe = { source, ...gatewayProbePorts, window, bytes: gatewayProbeBytes, ack: ack + offset };
        if (destination && gateway !== self) this.send({ ...probe, destination });
      };
      for (const gateway of probes) {
        if (!choice.chosen || (isRelay && choice.chosen === self)) send(gateway, inUseOffset);
        send(gateway, 0);
      }
      for (const gateway of farewells)
        if (gateway !== self) this.tell(source, addressOf(gateway), range, farewellOffset);
      // A node that repeats its farewell must not multiply the gateway's work.
      const senders = new Set(
        resets.flatMap((each) => (each.ack === ack + farewellOffset ? each.source : [])),
      );
      return [...senders].map((from) => ({ range, from }));
    });
  }

  /** Sends a farewell or the report of a loss between two transit addresses. */
  tell(source: Ip | undefined, destination: Ip | undefined, range: Cidr, offset: number): void {
    const segment = { ...answerPorts, window: 0, bytes: gatewayProbeBytes, isReset: true };
    if (source && destination)
      this.send({ ...segment, source, destination, ack: probeSequence(range) + 1 + offset });
  }

  /** A segment that Linux cannot send counts as lost. */
  send(segment: SynSegment): void {
    try {
      this.#open()?.send(segment);
    } catch (error) {
      if (!isFabricError(error, "KERNEL_REFUSED")) throw error;
    }
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }

  #open(): SynSocket | undefined {
    try {
      this.#socket ??= this.#kernel.openSynSocket?.(gatewayLogGroup);
      this.problem = undefined;
    } catch (error) {
      if (!isFabricError(error)) throw error;
      this.problem = faultOf(error);
    }
    return this.#socket;
  }
}

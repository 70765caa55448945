/**
 * Probes the gateways of this node's routes. A probe is a TCP SYN between two transit addresses, so it takes the tunnel and the
 * relay of the route's packets. The gateway's kernel answers with a reset, if it serves the range that the sequence number
 * names and its node lease has not ended. No server takes part, and nothing is sent into the range.
 *
 * Cost: one probe of 44 bytes per second, route and gateway.
 */
import type { Cidr, Ip } from "../../../base/addr/index.ts";
import { type Fault, faultOf, isFabricError } from "../../../base/errors/index.ts";
import type { Kernel, SynSocket } from "../../../kernel/index.ts";
import { type Answer, GatewayChoice } from "./gateway-choice.ts";
import {
  blockedOffset,
  gatewayLogGroup,
  gatewayProbeBytes,
  gatewayProbePorts,
  probeSequence,
} from "./marks.ts";

export class GatewayProbes {
  readonly #kernel: Pick<Kernel, "openSynSocket">;
  #socket: SynSocket | undefined;
  #choices: ReadonlyMap<Cidr, GatewayChoice>;
  /** Why no probes are sent. Each route then keeps its gateway. */
  problem: Fault | undefined;

  /** `chosen` has the gateways of the previous process. */
  constructor(kernel: Pick<Kernel, "openSynSocket">, chosen: Iterable<readonly [Cidr, string]>) {
    this.#kernel = kernel;
    this.#choices = new Map([...chosen].map(([range, gateway]) => [range, new GatewayChoice(gateway)]));
  }

  get choices(): ReadonlyMap<Cidr, GatewayChoice> {
    return this.#choices;
  }

  /** Replaces the routes, each with the other nodes that are its gateways. */
  follow(routes: readonly (readonly [range: Cidr, gateways: readonly string[]])[]): void {
    const choices = routes.map(([range, gateways]) => {
      const choice = this.#choices.get(range) ?? new GatewayChoice();
      choice.follow(gateways);
      return [range, choice] as const;
    });
    this.#choices = new Map(choices);
  }

  /** Reads the answers of the last round, and begins the next. `lacksTunnel`: the route needs another tunnel too, which is silent. */
  round(
    source: Ip,
    addressOf: (gateway: string) => Ip | undefined,
    lacksTunnel: (range: Cidr, gateway: string) => boolean,
  ): void {
    const socket = this.#open();
    if (!socket) return;
    const answers = new Set(socket.resets().map(({ source: gateway, ack }) => `${gateway} ${ack}`));
    for (const [range, choice] of this.#choices) {
      const ack = probeSequence(range) + 1;
      const answerOf = (name: string): Answer => {
        if (answers.has(`${addressOf(name)} ${ack + blockedOffset}`)) return "impaired";
        if (!answers.has(`${addressOf(name)} ${ack}`)) return "none";
        return lacksTunnel(range, name) ? "impaired" : "sound";
      };
      for (const gateway of choice.round(answerOf)) {
        const destination = addressOf(gateway);
        const probe = { source, ...gatewayProbePorts, window: 1024, bytes: gatewayProbeBytes, ack };
        try {
          if (destination) socket.send({ ...probe, destination });
        } catch (error) {
          // A probe that Linux cannot send counts as lost.
          if (!isFabricError(error, "KERNEL_REFUSED")) throw error;
        }
      }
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

/**
 * Tells the ends of a TCP connection that it has lost its way.
 *
 * A reset needs the exact sequence number, which only the two ends know. So an end gets a *prompt*: a SYN with the addresses of its
 * connection, which it answers with an ACK (RFC 5961 section 4). Whoever receives that ACK and does not know the connection returns
 * a reset. For a client, that is its gateway, or its own node after the removal of the route. For a server, it is the previous
 * gateway's kernel. A prompt leaves a healthy connection as it is.
 *
 * Nothing acknowledges a prompt, so it waits until its end is within reach, and is then repeated.
 */
import { cidrContains, familyOf, type Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { chosenRoute, type FlowTuple, type Kernel, type SynSegment } from "../../../kernel/index.ts";
import { routeLimits } from "../limits.ts";
import { ownWay } from "./host-ways.ts";
import { promptSequences } from "./marks.ts";
import type { Routing } from "./routing.ts";

export type End = keyof typeof promptSequences;

export interface LostClient {
  readonly client: Ip;
  readonly server: Ip;
}

export interface PromptOptions {
  readonly kernel: Pick<Kernel, "routeTo" | "hasCarrier">;
  readonly clock: Clock;
  isLocal(client: Ip): boolean;
  send(segment: SynSegment): void;
  /** Receives the clients of other nodes. */
  report(losses: readonly LostClient[]): void;
}

interface Owed {
  readonly end: End;
  /** The packets that the end sends. */
  readonly tuple: FlowTuple;
  readonly server: Ip;
  readonly untilMs: number;
  dueMs: number;
  sent: number;
}

/** The pauses between the prompts of one end. A switch with STP forwards only 30 s after the carrier has returned. */
const pausesMs = { toClient: [1000, 2000], toServer: [1000, 4000, 15_000, 20_000, 20_000] } as const;
/** The IP header, and the TCP header with the options of a SYN. */
const promptBytes = { 4: 44, 6: 64 } as const;

export function tupleKey({ source, sourcePort, destination, destinationPort }: FlowTuple): string {
  return `${source} ${sourcePort} ${destination} ${destinationPort}`;
}

export class Prompts {
  readonly #options: PromptOptions;
  readonly #owed = new Map<string, Owed>();

  constructor(options: PromptOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#owed.size === 0;
  }

  /** The packets of the servers that have yet to get a prompt. */
  get servers(): FlowTuple[] {
    return [...this.#owed.values()].flatMap(({ end, tuple }) => (end === "toServer" ? tuple : []));
  }

  /** `tuple` has the packets that the end sends. */
  add(end: End, tuple: FlowTuple, server: Ip): void {
    const untilMs = this.#options.clock.monotonicMs() + routeLimits.promptWaitMs;
    if (this.#owed.size < 2 * routeLimits.promptedFlowsMax)
      this.#owed.set(tupleKey(tuple), { end, tuple, server, untilMs, dueMs: 0, sent: 0 });
  }

  /** Sends the prompts that are due. The kernel and WireGuard must have the routing. */
  async send(routing: Routing | undefined): Promise<void> {
    const { clock, isLocal, report } = this.#options;
    const nowMs = clock.monotonicMs();
    const sources = new Map<Ip, Promise<Ip | undefined>>();
    const remote: LostClient[] = [];
    for (const [key, owed] of this.#owed) {
      const { end, tuple, server } = owed;
      if (owed.dueMs > nowMs) continue;
      const isReached =
        end === "toClient"
          ? isServed(routing, server)
          : tuple.destination === (await sources.getOrInsertComputed(server, () => this.#sourceTo(server)));
      if (isReached && end === "toClient" && !isLocal(tuple.source))
        remote.push({ client: tuple.source, server });
      else if (isReached) this.#prompt(owed);
      const pauseMs = isReached ? pausesMs[end][owed.sent] : 0;
      owed.sent = isReached ? owed.sent + 1 : 0;
      owed.dueMs = nowMs + (pauseMs ?? 0);
      if (pauseMs === undefined || isReached === undefined || nowMs > owed.untilMs) this.#owed.delete(key);
    }
    report(remote);
  }

  /** Another route of the host, such as its default one, would lead to strangers. It has another source address. */
  async #sourceTo(server: Ip): Promise<Ip | undefined> {
    const { kernel } = this.#options;
    const path = await chosenRoute(kernel, server, ownWay);
    return path && kernel.hasCarrier?.(path.linkIndex) !== false ? path.source : undefined;
  }

  #prompt({ end, tuple }: Owed): void {
    this.#options.send({
      source: tuple.destination,
      sourcePort: tuple.destinationPort,
      destination: tuple.source,
      port: tuple.sourcePort,
      window: 0,
      bytes: promptBytes[familyOf(tuple.source)],
      ack: promptSequences[end] + 1,
    });
  }
}

/** True if a client's answer would meet a reset; undefined if the node no longer guards the server's range. */
function isServed(routing: Routing | undefined, server: Ip): boolean | undefined {
  if (routing?.retired.some(({ range }) => cidrContains(range, server))) return true;
  const route = routing?.routes.find(({ range }) => cidrContains(range, server));
  return route && (route.role === "exit" || route.gateway !== undefined);
}

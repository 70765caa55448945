/** The sockets of a prober: one per link and own address on it. A recreated link gets a new socket. */
import type { Ip } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Kernel, Link, OutgoingPacket, PacketPort } from "../../kernel/index.ts";

export interface ProbeProtocol<Message> {
  readonly sourcePort: number;
  readonly port: number;
  encode(message: Message): Uint8Array;
  /** Returns undefined for a packet to ignore. */
  decode(payload: Uint8Array): Message | undefined;
}

type Receive<Message> = (message: Message, place: ProbePlace, source: Ip) => void;

export interface ProbePlace {
  readonly link: string;
  readonly ip: Ip;
}

interface Opened {
  readonly linkIndex: number;
  /** The open port, or the reason why it could not be opened. */
  readonly port: PacketPort | string;
}

export class ProbePorts<Message> {
  readonly #kernel: Pick<Kernel, "openPacketPort">;
  readonly #protocol: ProbeProtocol<Message>;
  readonly #receive: Receive<Message>;
  readonly #opened = new Map<string, Opened>();

  constructor(
    kernel: Pick<Kernel, "openPacketPort">,
    protocol: ProbeProtocol<Message>,
    receive: Receive<Message>,
  ) {
    this.#kernel = kernel;
    this.#protocol = protocol;
    this.#receive = receive;
  }

  /** Opens missing ports, retries failed ones, and closes the rest. */
  follow(places: readonly ProbePlace[], links: readonly Link[]): void {
    const indexes = new Map(links.map((link) => [link.name, link.index]));
    const desired = new Map(places.map((place) => [keyOf(place), place]));
    for (const [key, { port, linkIndex }] of this.#opened) {
      const place = desired.get(key);
      if (typeof port !== "string" && place && indexes.get(place.link) === linkIndex) continue;
      if (typeof port !== "string") port.close();
      this.#opened.delete(key);
    }
    for (const [key, place] of desired) {
      const linkIndex = indexes.get(place.link);
      if (linkIndex !== undefined && !this.#opened.has(key))
        this.#opened.set(key, { linkIndex, port: this.#open(place) });
    }
  }

  /** Returns the reason when the message could not be sent. */
  send(
    from: ProbePlace,
    to: Pick<OutgoingPacket, "source" | "destination" | "nextHop" | "ecn">,
    message: Message,
  ): string | undefined {
    const port = this.#opened.get(keyOf(from))?.port ?? `link ${from.link} does not have ${from.ip} yet`;
    if (typeof port === "string") return port;
    try {
      const protocol = this.#protocol;
      port.send({
        ...to,
        sourcePort: protocol.sourcePort,
        port: protocol.port,
        payload: protocol.encode(message),
      });
      return undefined;
    } catch (error) {
      return refusalMessage(error);
    }
  }

  close(): void {
    this.follow([], []);
  }

  #open(place: ProbePlace): PacketPort | string {
    try {
      return this.#kernel.openPacketPort({ ...place, port: this.#protocol.port }, (source, payload) => {
        const message = this.#protocol.decode(payload);
        if (message) this.#receive(message, place, source);
      });
    } catch (error) {
      return refusalMessage(error);
    }
  }
}

function keyOf({ link, ip }: ProbePlace): string {
  return `${link} ${ip}`;
}

function refusalMessage(error: unknown): string {
  if (isFabricError(error)) return error.message;
  throw error;
}

/**
 * The clients and servers of one twin. All sockets belong to this process, each in the namespace of its place, so both ends
 * of a flow are known without a protocol between processes. Nothing here waits for a packet: outcomes are live values.
 */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { connect, createServer, type Socket } from "node:net";
import { datagramEnd } from "./packet-counter.ts";
import { forwardedPorts, tcpPort } from "./ports.ts";
import type { Route } from "./site.ts";
import { type Family, families, inside, type Place, type Twin } from "./twins.ts";

/** Every place drops TCP segments that start with this text (witnesses.ts), so their sender's peer has vanished. */
export const unheard = "gone";

export const endings = {
  FIN: ({ client }) => client.end(),
  "reset by the client": ({ client }) => client.resetAndDestroy(),
  "reset by the server": ({ server }) => server?.resetAndDestroy(),
  "client vanishes": ({ server }) => server?.write(unheard),
  "server vanishes": ({ client }) => client.write(unheard),
  idle: () => {},
} satisfies Record<string, (connection: Connection) => unknown>;
export type Ending = keyof typeof endings;

export interface Connection {
  readonly client: Socket;
  server?: Socket;
  /** The client's port, which is also the start of its data. */
  readonly port: number;
  /** The number of messages whose echo has yet to arrive intact. */
  pending: number;
  readonly events: Set<string>;
}

export interface Datagrams {
  send(number: number): void;
  /** The numbers of the intact datagrams that have reached the server, and of their echoes. */
  readonly arrived: number[];
  readonly echoed: number[];
  /** The sender as the server has seen it. */
  readonly sources: Set<string>;
}

const messageBytes = [40, 300, 60_000, 40, 1200, 40, 40];
const datagramBytes = [200, 200, 1200, 200, 700, 200, 200, 20, 200, 450, 200];
const pattern = Buffer.from(Array.from({ length: Math.max(...messageBytes) }, (_, index) => index % 251));
const clientPorts = { first: 10_000, count: 20_000 } as const;

export class Traffic {
  readonly #twin: Twin;
  readonly #servers: { close(): unknown }[] = [];
  readonly #connections = new Map<number, Connection>();
  readonly #flows = new Map<number, Datagrams & { readonly socket: UdpSocket }>();
  #clients = 0;

  constructor(twin: Twin) {
    this.#twin = twin;
    for (const place of Object.values(twin.places)) {
      const server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
      this.#servers.push(inside(place, () => server.listen(tcpPort)));
      for (const { port } of forwardedPorts.filter(({ protocol }) => protocol === "udp"))
        for (const family of families) this.#echo(bind(place, family, port));
    }
  }

  /** Opens a connection, and exchanges requests and a stream, each after the echo of the previous one. */
  connect({ from, family, address, offset }: Route): Connection {
    const port = this.#nextPort();
    const options = {
      host: "server",
      port: tcpPort + offset,
      localPort: port,
      autoSelectFamily: false,
      noDelay: true,
    };
    const client = inside(this.#twin.places[from], () =>
      connect({ ...options, lookup: lookUpAtOnce(family, address) }),
    );
    const connection: Connection = { client, port, pending: messageBytes.length, events: new Set() };
    this.#connections.set(port, connection);
    watch(client, "client", connection);
    let awaited: Buffer = Buffer.alloc(0);
    const request = () => {
      awaited = Buffer.from(pattern.subarray(0, messageBytes.at(-connection.pending)));
      awaited.writeUInt16BE(port);
      client.write(awaited);
    };
    client.on("data", (data: Buffer) => {
      if (!data.equals(awaited.subarray(0, data.length))) connection.events.add("client gets wrong data");
      awaited = awaited.subarray(data.length);
      if (awaited.length === 0 && --connection.pending > 0) request();
    });
    request();
    return connection;
  }

  /** Opens a flow whose datagrams differ in length, payload and TTL. */
  datagrams({ from, family, address, offset }: Route, serverPort: number): Datagrams {
    const port = this.#nextPort();
    const socket = bind(this.#twin.places[from], family, port);
    const send = (number: number) => {
      socket.setTTL(number % 13 === 12 ? 33 : 64);
      socket.send(datagram(port, number), serverPort + offset, address);
    };
    const flow = {
      socket,
      send,
      arrived: [] as number[],
      echoed: [] as number[],
      sources: new Set<string>(),
    };
    socket.on("message", (data) => flow.echoed.push(numberOf(data)));
    this.#flows.set(port, flow);
    return flow;
  }

  /** Closes all clients but these. */
  hangUp(kept: readonly Connection[] = []): void {
    for (const connection of this.#connections.values()) {
      if (kept.includes(connection)) continue;
      for (const socket of [connection.client, connection.server])
        if (socket?.readyState === "open") socket.resetAndDestroy();
        else socket?.destroy();
      this.#connections.delete(connection.port);
    }
    for (const { socket } of this.#flows.values()) socket.close();
    this.#flows.clear();
  }

  close(): void {
    this.hangUp();
    for (const server of this.#servers) server.close();
  }

  #nextPort(): number {
    return clientPorts.first + (this.#clients++ % clientPorts.count);
  }

  #accept(socket: Socket): void {
    const source = this.#nameOf(socket.remoteAddress);
    socket.on("error", () => {}).unref();
    socket.once("data", (data: Buffer) => {
      const connection = this.#connections.get(data.readUInt16BE());
      if (!connection) return void socket.destroy();
      connection.server = socket;
      connection.events.add(`from ${source}`);
      watch(socket, "server", connection);
    });
    socket.on("data", (data) => socket.write(data));
  }

  #echo(socket: UdpSocket): void {
    this.#servers.push(socket);
    socket.on("message", (data, { address, port }) => {
      const flow = this.#flows.get(data.readUInt16BE());
      flow?.arrived.push(numberOf(data));
      flow?.sources.add(this.#nameOf(address));
      socket.send(data, port, address);
    });
  }

  /** The twins have different addresses. */
  #nameOf(address = ""): string {
    const { places, wires } = this.#twin;
    const ip = address.replace("::ffff:", "");
    const owners = Object.entries({ ...places, ...wires });
    const isOwner = ({ addresses }: Pick<Place, "addresses">) =>
      Object.values(addresses).some((own) => own.replace(":0:0:", "::") === ip.replace(":0:0:", "::"));
    return owners.find(([, owner]) => isOwner(owner))?.[0] ?? "another address";
  }
}

function watch(socket: Socket, end: string, { events }: Connection): void {
  socket.on("end", () => events.add(`${end} gets FIN`));
  socket.on("error", (error: NodeJS.ErrnoException) => events.add(`${end} gets ${error.code}`));
}

/** Node creates a socket when it has the address. Only this way does that happen before `inside` returns. */
function lookUpAtOnce(family: Family, address?: string) {
  return (name: string, _options: unknown, done: (error: null, address: string, family: number) => void) =>
    done(null, address ?? name, family);
}

function bind(place: Place, family: Family, port: number): UdpSocket {
  const options = { type: `udp${family}`, ipv6Only: family === 6, lookup: lookUpAtOnce(family) } as const;
  return inside(place, () => createSocket(options).bind(port, family === 4 ? "0.0.0.0" : "::"));
}

/** The client's port, the number, and then a word by which rules can pick one datagram in seven. */
function datagram(port: number, number: number): Buffer {
  const data = Buffer.from(pattern.subarray(0, datagramBytes[number % datagramBytes.length]));
  data.writeUInt16BE(port);
  data.writeUInt16BE(number, 2);
  data.write(number % 7 === 6 ? "evil" : "good", 4);
  data.write(datagramEnd, data.length - datagramEnd.length);
  return data;
}

/** Returns -1 for a damaged datagram. */
function numberOf(data: Buffer): number {
  const number = data.readUInt16BE(2);
  return data.equals(datagram(data.readUInt16BE(), number)) ? number : -1;
}

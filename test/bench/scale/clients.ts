/** The clients of the scale benchmark: ordinary requests, crowds that only count bytes, and a latency probe. */
import { once } from "node:events";
import { Agent, type IncomingMessage, request } from "node:http";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Worker } from "node:worker_threads";
import { httpPort } from "./daemon.ts";

const agent = new Agent({ keepAlive: true, maxFreeSockets: 2000 });
const timeoutMs = 120_000;

/** @throws unless the status is 2xx */
export async function ask(method: string, path: string, body?: unknown) {
  const sent = request({ host: "127.0.0.1", port: httpPort, agent, method, path, timeout: timeoutMs });
  sent.on("timeout", () => sent.destroy(new Error(`${method} ${path}: no answer`)));
  sent.end(JSON.stringify(body));
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const answer = { text: await text(response), index: String(response.headers["x-consul-index"]) };
  if ((response.statusCode ?? 500) >= 300)
    throw new Error(`${method} ${path}: ${response.statusCode} ${answer.text}`);
  return answer;
}

/** Runs `work` for 0 to `count` - 1, `width` at a time. */
export async function repeat(
  count: number,
  width: number,
  work: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const worker = async () => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: width }, worker));
}

/** Registers an instance with one check. */
export function register(Node: string, Service: string, ID: string, Port = 8000) {
  const Check = { CheckID: ID, Name: "up", Status: "passing", ServiceID: ID };
  return ask("PUT", "/v1/catalog/register", {
    Node,
    Address: "192.0.2.1",
    Service: { ID, Service, Port },
    Check,
  });
}

/** Clients with a connection each. They read into one buffer and parse nothing, so the server is the bottleneck. */
export class Crowd {
  readonly #clients: { socket: Socket; missingBytes: number }[] = [];
  #waiting = 0;
  #done: PromiseWithResolvers<void> | undefined;

  static async open(port: number, count: number): Promise<Crowd> {
    const crowd = new Crowd();
    const buffer = Buffer.alloc(256 * 1024);
    await repeat(count, 64, () => crowd.#connect(port, buffer));
    return crowd;
  }

  /** Sends the request on every connection. Resolves when each has received `bytes`. */
  get(path: string, bytes: number): Promise<void> {
    for (const { socket } of this.#clients) socket.write(`GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`);
    return this.receive(bytes);
  }

  /** Resolves when each connection has received `bytes` from now on. */
  receive(bytes: number): Promise<void> {
    const done = Promise.withResolvers<void>();
    this.#done = done;
    this.#waiting = this.#clients.length;
    for (const client of this.#clients) client.missingBytes = bytes;
    const late = setTimeout(
      () => done.reject(new Error(`${this.#waiting} clients got no complete answer`)),
      timeoutMs,
    );
    return done.promise.finally(() => clearTimeout(late));
  }

  close(): void {
    for (const { socket } of this.#clients) socket.destroy();
  }

  async #connect(port: number, buffer: Buffer): Promise<void> {
    const callback = (bytes: number): boolean => {
      if (client.missingBytes > 0 && client.missingBytes <= bytes && --this.#waiting === 0)
        this.#done?.resolve();
      client.missingBytes -= bytes;
      return true;
    };
    const client = {
      socket: connect({ host: "127.0.0.1", port, onread: { buffer, callback } }),
      missingBytes: 0,
    };
    client.socket.on("error", (error) => this.#done?.reject(error));
    this.#clients.push(client);
    await once(client.socket, "connect");
  }
}

/** Returns the duration of the work, and that of the slowest read of a key at `port` meanwhile. */
export async function probed(port: number, work: () => Promise<unknown>) {
  const probe = new Worker(join(import.meta.dirname, "probe.ts"), { workerData: port });
  try {
    await once(probe, "message");
    const startMs = performance.now();
    await work();
    const tookMs = performance.now() - startMs;
    probe.postMessage("stop");
    const [slowestMs] = (await once(probe, "message")) as [number];
    return { tookMs, slowestMs };
  } finally {
    await probe.terminate();
  }
}

/** Registers the instances `from` to `to` - 1 with a check each, ten per service, on 50 nodes. */
export async function fillCatalog(
  from: number,
  to: number,
  serviceOf = (at: number) => `s${Math.floor(at / 10)}`,
): Promise<void> {
  await repeat(to - from, 16, (step) => {
    const at = from + step;
    return register(`node-${at % 50}`, serviceOf(at), `i${at}`);
  });
}

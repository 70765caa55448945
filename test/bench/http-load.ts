/**
 * An HTTP/1.1 load generator for all servers. It uses a fixed number of keep-alive connections, each sending
 * its next request as soon as the response is complete. Runs as a separate process:
 *
 *   node test/bench/http-load.ts '{"port": 8500, …}'      prints one JSON object
 *
 * Requests without a value are prebuilt, and responses are parsed only to find their end. The generator's system calls alone
 * take more than half of the time that Heddle needs for reading a key, so it can still limit the highest rates.
 */
import { connect, type Socket } from "node:net";

export interface LoadSpec {
  readonly port: number;
  readonly connections: number;
  readonly seconds: number;
  readonly method: "GET" | "PUT" | "POST";
  readonly path: string;
  /** A JSON text or a value; `{key}`, `{value}` and their `64` forms become a key and a unique value. */
  readonly body?: string;
  readonly keys: number;
  /** An ACL token for every request. */
  readonly token?: string;
}

export interface LoadResult {
  readonly requests: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Responses with a status other than 200. */
  readonly failures: number;
}

export interface ExplainedLoad extends LoadResult {
  readonly firstFailure: string | undefined;
}

export const valueBytes = 256;
/** Keeps the values of two runs apart, because Heddle does not store a value that the key already has. */
const run = Date.now();

export async function load(spec: LoadSpec): Promise<ExplainedLoad> {
  const hasValues = `${spec.path}${spec.body}`.includes("{value");
  const build = (_: unknown, count: number) => Buffer.from(request(spec, count));
  const run: Run = {
    prebuilt: hasValues ? undefined : Array.from({ length: spec.keys }, build),
    tookMs: [],
    failures: [],
    count: 0,
    endMs: performance.now() + spec.seconds * 1000,
  };
  const startMs = performance.now();
  await Promise.all(Array.from({ length: spec.connections }, () => drive(spec, run)));
  const seconds = (performance.now() - startMs) / 1000;
  const sorted = Float64Array.from(run.tookMs).sort();
  return {
    requests: sorted.length,
    perSecond: sorted.length / seconds,
    p50Ms: sorted[Math.floor(sorted.length * 0.5)] ?? Number.NaN,
    p99Ms: sorted[Math.floor(sorted.length * 0.99)] ?? Number.NaN,
    failures: run.failures.length,
    firstFailure: run.failures[0],
  };
}

interface Run {
  /** The request for each key, unless every request has a value of its own. */
  readonly prebuilt: readonly Buffer[] | undefined;
  readonly tookMs: number[];
  readonly endMs: number;
  readonly failures: string[];
  count: number;
}

/** All connections read into one buffer, which spares an allocation and the work of a stream per response. */
const received = Buffer.allocUnsafe(64 * 1024);

function drive(spec: LoadSpec, run: Run): Promise<void> {
  return new Promise((resolve, reject) => {
    let sentMs = 0;
    let answer = "";
    const send = () => {
      const count = run.count++;
      const bytes = run.prebuilt?.[count % spec.keys] ?? request(spec, count);
      sentMs = performance.now();
      socket.write(bytes);
    };
    const callback = (bytes: number) => {
      answer += received.toString("latin1", 0, bytes);
      if (!isWhole(answer)) return true;
      const nowMs = performance.now();
      run.tookMs.push(nowMs - sentMs);
      if (!answer.startsWith("HTTP/1.1 200")) run.failures.push(answer);
      answer = "";
      if (nowMs < run.endMs) send();
      else finish(socket, resolve);
      return true;
    };
    const onread = { buffer: received, callback };
    const socket: Socket = connect({ host: "127.0.0.1", port: spec.port, noDelay: true, onread });
    socket.once("connect", send);
    socket.once("error", reject);
    socket.once("close", () => reject(new Error("the server closed a connection")));
  });
}

function finish(socket: Socket, resolve: () => void): void {
  socket.removeAllListeners("close");
  socket.once("close", resolve);
  socket.destroy();
}

function request({ method, path, body = "", keys, port, token }: LoadSpec, count: number): string {
  const key = `bench/${count % keys}`;
  const fill = (text: string) => {
    if (!text.includes("{")) return text;
    const value = `${run}-${count}`.padStart(valueBytes, "v");
    return text
      .replace("{key}", key)
      .replace("{key64}", () => Buffer.from(key).toString("base64"))
      .replace("{value}", value)
      .replace("{value64}", () => Buffer.from(value).toString("base64"));
  };
  const content = fill(body);
  const length = method === "GET" ? "" : `Content-Length: ${content.length}\r\n`;
  const rights = token === undefined ? "" : `X-Consul-Token: ${token}\r\n`;
  return `${method} ${fill(path)} HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\n${rights}${length}\r\n${content}`;
}

function isWhole(answer: string): boolean {
  const head = answer.indexOf("\r\n\r\n");
  if (head < 0) return false;
  const length = /\r\ncontent-length: (\d+)/i.exec(answer.slice(0, head));
  return length ? answer.length >= head + 4 + Number(length[1]) : answer.endsWith("\r\n0\r\n\r\n");
}

if (import.meta.main)
  process.stdout.write(JSON.stringify(await load(JSON.parse(process.argv[2] ?? "") as LoadSpec)));

/** The targets of fuzzed checks: services that answer wrongly, endlessly or not at all. All listen on loopback. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import type { Writable } from "node:stream";
import { createSecureContext, TLSSocket } from "node:tls";
import { deflateSync, gzipSync, zstdCompressSync } from "node:zlib";
import { testAuthority } from "../fixtures/certificates.ts";
import { httpWords } from "./http-corpus.ts";
import { mutate, pick, type Random } from "./mutate.ts";

export interface Mock {
  readonly port: number;
  close(): void;
}

type Behaviour = (socket: Socket) => void;

const secureContext = createSecureContext(await (await testAuthority()).serve());
const ignore = () => undefined;
const latin1 = (text: string) => Buffer.from(text, "latin1");
const ok = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
const chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";
const settings = "\0\0\0\x04\0\0\0\0\0";
const pingFrame = "\0\0\x08\x06\0\0\0\0\x0012345678";
/** None has a `location`, whose mutation would send the agent to another address. */
const answers = [
  ok,
  `${chunked}2\r\nok\r\n0\r\nx: y\r\n\r\n`,
  "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: h2c\r\n\r\n",
  "HTTP/1.1 200 OK\r\ncontent-encoding: gzip\r\ncontent-length: 99999999999\r\n\r\n\xff",
  `${settings}\0\0\0\x04\x01\0\0\0\0${pingFrame}\0\0\x01\x01\x04\0\0\0\x01\x88`,
  `${settings}\0\0\x08\x07\0\0\0\0\0${"\0".repeat(8)}`,
  "\x16\x03\x03\0\x04\x02\0\0\0",
].map(latin1);
/** A beginning, and what follows it without end. */
const endless = [
  ["", "HTTP/1.1 102 Processing\r\n\r\n"],
  ["HTTP/1.1 200 OK\r\n", "x: y\r\n"],
  [chunked, "1\r\nx\r\n"],
  [chunked, "0000"],
  [settings, pingFrame],
  [settings, "\0\0\x04\xfa\0\0\0\0\0abcd"],
] as const;

/** Answers every request with 200. */
export function healthyMock(): Promise<Mock> {
  return listen((socket) => socket.once("data", () => socket.write(ok)), false);
}

export function misbehavingMock(random: Random, isGrpc: boolean, hasTls: boolean): Promise<Mock> {
  const mutated = mutate(answers[random(answers.length)] as Buffer, random, answers, httpWords);
  const [start, rest] = pick<readonly [string, string]>(random, endless);
  const location = pick(random, ["/", "/\xff%", "//a:%@127.0.0.1:PORT/", "//[", "file:///", ""]);
  const redirect = (port: number | undefined) =>
    latin1(`HTTP/1.1 307 Again\r\nlocation: ${location.replace("PORT", `${port}`)}\r\n\r\n`);
  const raw = pick<Behaviour>(random, [
    ignore,
    (socket) => socket.destroy(),
    (socket) => socket.write(mutated),
    (socket) => socket.end(mutated),
    (socket) => socket.write(redirect(socket.localPort)),
    (socket) => flood(socket, latin1(start), latin1(rest.repeat(2000))),
  ]);
  // A service without TLS also answers the handshake of a check with TLS.
  return listen(isGrpc && random(4) > 0 ? grpcService(random) : raw, hasTls && random(4) > 0);
}

export async function udpMock(random: Random): Promise<Mock> {
  const replies = Array.from({ length: random(4) }, () => Buffer.alloc(pick(random, [0, 1, 65_000])));
  const socket = createSocket("udp4").on("message", (_, from) => {
    for (const reply of replies) socket.send(reply, from.port, from.address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  return { port: socket.address().port, close: () => socket.close() };
}

function grpcService(random: Random): Behaviour {
  const plain = pick(random, [Buffer.of(8, 1), Buffer.of(8, 99), Buffer.of(0xff), Buffer.alloc(500_000)]);
  const [encoding, compress] = pick<readonly [string, (bytes: Buffer) => Buffer]>(random, [
    ["identity", (bytes) => bytes],
    ["gzip", gzipSync],
    ["deflate", deflateSync],
    ["zstd", zstdCompressSync],
    ["__proto__", gzipSync],
  ]);
  const message = compress(plain);
  const whole = Buffer.concat([Buffer.of(encoding === "identity" ? 0 : 1, 0, 0, 0, 0), message]);
  whole.writeUInt32BE(message.length, 1);
  const body = random(3) === 0 ? mutate(whole, random, [whole], ["\xff\xff\xff\xff"]) : whole;
  const trailers = { "grpc-status": pick(random, ["0", "0", "14", "", "x"]), "grpc-message": "%ff%" };
  const finish = pick<(stream: ServerHttp2Stream) => void>(random, [
    (stream) => stream.end(body),
    (stream) => stream.end(body),
    (stream) => stream.write(body, () => stream.close(2)),
    (stream) => flood(stream, body, whole),
    (stream) => stream.session?.goaway(1),
  ]);
  const padding = Array.from({ length: pick(random, [0, 0, 0, 200]) }, (_, n) => [`x-${n}`, "y"]);
  const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
    stream
      .on("error", ignore)
      .on("wantTrailers", () => stream.sendTrailers(trailers))
      .resume();
    const headers = { ":status": 200, "content-type": "application/grpc", "grpc-encoding": encoding };
    stream.respond({ ...headers, ...Object.fromEntries(padding) }, { waitForTrailers: true });
    finish(stream);
  });
  return (socket) => server.emit("connection", socket);
}

function flood(stream: Writable, start: Buffer, rest: Buffer): void {
  const more = (error?: Error | null) => {
    if (!error) setImmediate(() => stream.destroyed || stream.write(rest, more));
  };
  stream.write(start, more);
}

/** The mock never closes a connection because the agent has stopped writing, so the agent must close its own. */
async function listen(behave: Behaviour, hasTls: boolean): Promise<Mock> {
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (plain) => {
    sockets.add(plain.on("error", ignore));
    if (!hasTls) return behave(plain);
    const socket = new TLSSocket(plain, { isServer: true, secureContext, ALPNProtocols: ["h2", "http/1.1"] });
    sockets.add(socket.on("error", ignore).once("secure", () => behave(socket)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/**
 * Feeds mutated data to both ends of the gRPC between agents and servers (control/grpc). The other end is plain
 * node:http2, on Unix sockets in a temporary directory. `grpc-server.ts` adds calls to the running server.
 *
 * Always holds: every call ends. It succeeds exactly if the reference implementation reads its whole body and its
 * status is OK, and then with the same messages. Otherwise it fails with a FabricError, and its connection stays usable.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import * as http2 from "node:http2";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Deadlines, systemClock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { errorKey, FrameReader, fromHeaders } from "../../base/grpc/index.ts";
import { controlService } from "../../control/control-service.ts";
import { GrpcClient } from "../../control/grpc/grpc-client.ts";
import { GrpcServer } from "../../control/grpc/grpc-server.ts";
import { cancellationsPerSecond } from "../../control/grpc/limits.ts";
import type { MessageStream } from "../../control/grpc/message-stream.ts";
import type { AgentMessage } from "../../control/proto/gen/fabric_pb.ts";
import { encodeError, fromServiceError } from "../../control/wire-error.ts";
import { type FuzzReport, fuzzCases } from "./cases.ts";
import type { DriverOptions } from "./fuzzed-fabric.ts";
import {
  agentFrames,
  messageMaxBytes,
  randomBody,
  randomChunks,
  readBody,
  serverFrames,
} from "./grpc-corpus.ts";
import { openServerCalls } from "./grpc-server.ts";
import { mutate, pick, type Random } from "./mutate.ts";

const method = controlService.session;
const callHeaders = { ":method": "POST", "content-type": "application/grpc" };
const refusals = ["CONTROL_PROTOCOL", "CONTROL_LIMIT"];

/** One part under test. `run` returns the outcome of its case, for the counts. */
interface Target {
  run(random: Random): Promise<string>;
  close(): Promise<void>;
}

export async function fuzzGrpc(options: DriverOptions): Promise<FuzzReport> {
  const directory = await mkdtemp(join(tmpdir(), "heddle-fuzz-"));
  const targets = [
    await requestTarget(join(directory, "requests")),
    await responseTarget(join(directory, "responses")),
    await connectionTarget(join(directory, "connections")),
  ];
  const callServer = await openServerCalls(options);
  const counts: Record<string, number> = {};
  const run = async (random: Random) => {
    const outcome = await pick(random, [readFrames, callServer, ...targets.map((target) => target.run)])(
      random,
    );
    counts[outcome] = (counts[outcome] ?? 0) + 1;
  };
  try {
    return await fuzzCases({ run, counts: () => counts }, options);
  } finally {
    await Promise.all(targets.map((target) => target.close()));
    await rm(directory, { recursive: true });
  }
}

/** Splits a body without sockets, which may join chunks. */
async function readFrames(random: Random): Promise<string> {
  const body = randomBody(random, agentFrames);
  const { messages, fault } = readBody(body, (bytes) => bytes);
  const reader = new FrameReader(messageMaxBytes);
  const read = () => {
    const all = randomChunks(random, body).flatMap((chunk) => reader.read(chunk));
    const error = reader.endError();
    if (error) throw error;
    return all;
  };
  if (fault) assert.throws(read, { code: fault === "too long" ? "CONTROL_LIMIT" : "CONTROL_PROTOCOL" });
  else assert.deepEqual(read(), messages);
  return `frames: ${fault ?? "valid"}`;
}

/** Reads a call to its end, in one of the two modes that the product uses. */
async function receive<In>(call: MessageStream<In, unknown>, mode: string): Promise<In[]> {
  const messages: In[] = [];
  if (mode === "iterate") for await (const message of call.messages()) messages.push(message);
  else
    await new Promise<void>((ended, gone) =>
      call.read({ message: (each) => messages.push(each), ended, gone }),
    );
  return messages;
}

/** Starts a server that passes the messages of each successful call to `onCall`. Returns a function that closes it. */
async function startServer(
  path: string,
  idleMs: number,
  onCall: (messages: readonly AgentMessage[]) => void,
) {
  const grpc = new GrpcServer({
    clock: systemClock,
    deadlines: new Deadlines(systemClock),
    messageMaxBytes,
    callsPerConnectionMax: 8,
    idleMs,
    isAuthenticated: true,
  });
  for (const mode of ["read", "iterate"])
    grpc.serve({ ...method, path: `/${mode}` }, (call) => {
      const succeed = (messages: readonly AgentMessage[]) => {
        onCall(messages);
        call.end();
      };
      receive(call, mode).then(succeed, (error: unknown) => call.fail(error));
    });
  const listener = createServer((socket) => grpc.connect(socket));
  await once(listener.listen(path), "listening");
  return async () => {
    listener.close();
    await grpc.close(0);
  };
}

async function requestTarget(path: string): Promise<Target> {
  let received: readonly AgentMessage[] | undefined;
  const close = await startServer(path, 600_000, (messages) => (received = messages));
  const session = http2.connect("http://heddle", { createConnection: () => connect(path) });

  const run = async (random: Random) => {
    const body = randomBody(random, agentFrames);
    const { messages, fault } = readBody(body, method.requestDeserialize);
    const mode = pick(random, ["read", "iterate"]);
    received = undefined;
    const stream = session.request({ ...callHeaders, ":path": `/${mode}` });
    let headers: http2.IncomingHttpHeaders = {};
    stream.on("response", (response) => (headers = response)).on("error", () => undefined);
    for (const chunk of randomChunks(random, body)) stream.write(chunk);
    await new Promise((resolve) => stream.end().resume().once("close", resolve));
    const status = fromHeaders(headers);
    assert(status, `${mode}: no status for a body that is ${fault ?? "valid"}`);
    if (fault)
      assert(refusals.includes(fromServiceError(status, mode, path).code), `${mode}: ${fault} accepted`);
    assert.deepEqual(received, fault ? undefined : messages);
    return `request: ${fault ?? "valid"}`;
  };

  return {
    run,
    close: () => {
      session.destroy();
      return close();
    },
  };
}

/** Sends mutated HTTP/2, one connection per case. The server must close each. */
async function connectionTarget(path: string): Promise<Target> {
  const close = await startServer(path, 100, () => undefined);
  const run = async (random: Random) => {
    const socket = connect(path).on("error", () => undefined);
    socket.end(mutate(recordedCall, random, [recordedCall], http2Words));
    await new Promise((resolve) => socket.resume().once("close", resolve));
    return "connection: closed";
  };
  return { run, close };
}

/** RFC 9113 section 4.1. */
function http2Frame(type: number, flags: number, stream: number, payload: string): string {
  return (
    String.fromCharCode(0, payload.length >> 8, payload.length & 255, type, flags, 0, 0, 0, stream) + payload
  );
}

/** The preface, SETTINGS, HEADERS (HPACK: POST, http, /read, the authority, the content type) and DATA. */
const recordedCall = Buffer.from(
  [
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    http2Frame(4, 0, 0, ""),
    http2Frame(1, 4, 1, "\x83\x86\x04\x05/read\x01\x01h\x0f\x10\x10application/grpc"),
    http2Frame(0, 1, 1, Buffer.concat(agentFrames.slice(0, 3)).toString("latin1")),
  ].join(""),
  "latin1",
);

/** RST_STREAM, PING, GOAWAY, an overflowing WINDOW_UPDATE and a stray CONTINUATION. */
const http2Words = [
  http2Frame(3, 0, 1, "\0\0\0\x08"),
  http2Frame(6, 0, 0, "12345678"),
  http2Frame(7, 0, 0, "\0".repeat(8)),
  http2Frame(8, 0, 1, "\x7f\xff\xff\xff"),
  http2Frame(9, 4, 1, "\x83"),
];

const carriedError = Buffer.from(encodeError(new FabricError("CONTROL_LIMIT", "too much")));

async function responseTarget(path: string): Promise<Target> {
  let respond: (stream: http2.ServerHttp2Stream) => void;
  const peer = http2
    .createServer({ streamResetBurst: cancellationsPerSecond, streamResetRate: cancellationsPerSecond })
    .on("stream", (stream: http2.ServerHttp2Stream) => respond(stream.on("error", () => undefined).resume()));
  await once(peer.listen(path), "listening");
  const client = new GrpcClient({ server: `unix:${path}`, tls: undefined, messageMaxBytes });
  await client.reached(60_000);

  const run = async (random: Random) => {
    const body = randomBody(random, serverFrames);
    const { messages, fault } = readBody(body, method.responseDeserialize);
    const status = random(2) === 0 ? "0" : pick(random, [undefined, "", "9", "8", "-0", "0x0", "0e3", "OK"]);
    const trailers = {
      "grpc-status": status,
      "grpc-message": pick(random, ["", "a%20b", "%", "%ff"]),
      [errorKey]: mutate(carriedError, random, [carriedError], ["null", "[]", '"__proto__"']).toString(
        "base64",
      ),
    };
    const chunks = randomChunks(random, body);
    respond = (stream) => {
      stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
      stream.once("wantTrailers", () => stream.sendTrailers(trailers));
      for (const chunk of chunks) stream.write(chunk);
      stream.end();
    };
    const mode = pick(random, ["read", "iterate"]);
    const call = client.open(method, "fuzz");
    call.end();
    const result = await receive(call, mode).catch((error: unknown) => error);
    const outcome = fault ?? (status === "0" ? "valid" : "bad status");
    if (outcome === "valid") assert.deepEqual(result, messages);
    else assert(isFabricError(result), `${mode}: ${outcome} with status "${status}" gave ${String(result)}`);
    return `response: ${outcome}`;
  };

  return {
    run,
    close: async () => {
      client.close();
      await new Promise((resolve) => peer.close(resolve));
    },
  };
}

/** The client's behaviour towards gRPC's own server, and towards servers that misbehave. */
import dns from "node:dns";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { createServer, type Server, type Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { type MethodDefinition, Server as ReferenceServer, ServerCredentials } from "@grpc/grpc-js";
import { afterEach, describe, expect, test, vi } from "vitest";
import { Deadlines, systemClock } from "../../base/clock/index.ts";
import { listen } from "../../test/fixtures/listen.ts";
import { controlService } from "../control-service.ts";
import { ClaimBlockRequestSchema } from "../proto/gen/fabric_pb.ts";
import { ConnectTimeouts } from "./connect-timeouts.ts";
import { GrpcClient } from "./grpc-client.ts";
import { GrpcServer } from "./grpc-server.ts";
import { unary } from "./unary.ts";

const cleanup: (() => void)[] = [];
afterEach(() => {
  for (const undo of cleanup.splice(0)) undo();
});

async function listening(server: Server): Promise<string> {
  return `127.0.0.1:${await listen(server)}`;
}

function clientOf(server: string, limits: { readonly connectTimeoutMs?: number } = {}): GrpcClient {
  const connectTimeouts = new ConnectTimeouts(limits.connectTimeoutMs ?? 60_000);
  const client = new GrpcClient({ server, tls: undefined, messageMaxBytes: 1024, connectTimeouts });
  cleanup.push(() => client.close());
  return client;
}

/** Returns a client of a server that handles each call with `answer`. */
async function clientOfServer(answer: (stream: ServerHttp2Stream) => void): Promise<GrpcClient> {
  const server = createHttp2Server();
  server.on("stream", answer);
  const client = clientOf(await listening(server));
  await client.reached(5000);
  return client;
}

const claim = (
  client: GrpcClient,
  options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
) =>
  client.unary(controlService.claimBlock, create(ClaimBlockRequestSchema, { node: "n" }), {
    action: "claim block",
    timeoutMs: 5000,
    ...options,
  });
const code = (expected: string) => expect.objectContaining({ code: expected });

const text = (path: string, streams: boolean): MethodDefinition<string, string> => ({
  path,
  requestStream: streams,
  responseStream: streams,
  requestSerialize: Buffer.from,
  requestDeserialize: String,
  responseSerialize: Buffer.from,
  responseDeserialize: String,
});
const methods = { shout: text("/test.Texts/Shout", false), talk: text("/test.Texts/Talk", true) };

test("gRPC's own server answers calls and streams", async () => {
  const server = new ReferenceServer();
  server.addService(methods, {
    shout: (
      { request }: { readonly request: string },
      reply: (error: object | null, text?: string) => void,
    ) =>
      request === "?" ? reply({ code: 8, details: "too quiet: 100 %" }) : reply(null, request.toUpperCase()),
    talk: (stream: NodeJS.ReadWriteStream) =>
      stream.on("data", (word: string) => stream.write(`${word}!`)).on("end", () => stream.end()),
  });
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error ? reject(error) : resolve(bound),
    ),
  );
  cleanup.push(() => server.forceShutdown());
  const client = clientOf(`127.0.0.1:${port}`);
  await client.reached(5000);
  const shout = (word: string) => client.unary(methods.shout, word, { action: "shout", timeoutMs: 5000 });
  expect(await shout("a")).toBe("A");
  await expect(shout("?")).rejects.toThrow("too quiet: 100 %");
  const talk = client.open(methods.talk, "talk");
  for (const word of ["a", "b"]) talk.write(word);
  talk.end();
  const answers: string[] = [];
  for await (const answer of talk.messages()) answers.push(answer);
  expect(answers).toEqual(["a!", "b!"]);
  await expect(shout("x".repeat(2000))).rejects.toThrow(code("CONTROL_LIMIT"));
});

test("a refused connection fails immediately", async () => {
  const server = createServer();
  const address = await listening(server);
  await new Promise((resolve) => server.close(resolve));
  // Without an immediate failure the test would time out.
  await expect(clientOf(address, { connectTimeoutMs: 3_600_000 }).reached(3_600_000)).rejects.toThrow();
});

test("a server that accepts the connection gets more time, because it may have many agents to admit", async () => {
  const sockets: Socket[] = [];
  const http2 = createHttp2Server();
  const address = await listening(createServer((socket) => sockets.push(socket)));
  const client = clientOf(address, { connectTimeoutMs: 50 });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  cleanup.push(() => vi.useRealTimers());
  const reached = client.reached(5000);
  // vi.waitFor() would advance the fake timers.
  while (client.remoteAddress === undefined || sockets.length === 0) await setImmediate();
  vi.advanceTimersByTime(200);
  http2.emit("connection", sockets[0]);
  await reached;
  vi.useRealTimers();
  await expect(clientOf(address).reached(100)).rejects.toThrow(code("CONTROL_UNAVAILABLE"));
});

test("the lookup of a name takes no time from the connection and the handshake", async () => {
  const [, port] = (await listening(createHttp2Server())).split(":");
  const answers: (() => void)[] = [];
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(((
    _name: string,
    _options: object,
    done: (error: null, found: object) => void,
  ) => {
    answers.push(() => done(null, [{ address: "127.0.0.1", family: 4 }]));
  }) as never);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  cleanup.push(
    () => vi.useRealTimers(),
    () => lookup.mockRestore(),
  );
  const slow = clientOf(`slow.test:${port}`, { connectTimeoutMs: 1000 }).reached(5000);
  const silent = clientOf(`silent.test:${port}`, { connectTimeoutMs: 1000 }).reached(5000);
  vi.advanceTimersByTime(10_000);
  answers[0]?.();
  await slow;
  vi.advanceTimersByTime(20_000);
  await expect(silent).rejects.toThrow("the name servers do not answer");
});

test("a server whose connection timed out gets more time, until it accepts one", async () => {
  const server = await listening(createHttp2Server());
  const connectTimeouts = new ConnectTimeouts(1000);
  const reach = () => {
    const client = new GrpcClient({ server, tls: undefined, messageMaxBytes: 1024, connectTimeouts });
    cleanup.push(() => client.close());
    return client.reached(5000);
  };
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  cleanup.push(() => vi.useRealTimers());
  for (const timeoutMs of [1000, 2000, 4000, 4000]) {
    expect(connectTimeouts.msFor(server)).toBe(timeoutMs);
    const reached = reach();
    vi.advanceTimersByTime(timeoutMs);
    await expect(reached).rejects.toThrow("it does not answer");
  }
  await reach();
  expect(connectTimeouts.msFor(server)).toBe(1000);
});

test("parts of a message are reported before it is complete", async () => {
  const client = await clientOfServer((stream) =>
    stream.on("error", () => undefined).write(Buffer.of(0, 0, 0, 0, 9, 1)),
  );
  const received = Promise.withResolvers<string>();
  client.onData = () => received.resolve("data");
  client
    .open(methods.talk, "talk")
    .read({ message: received.resolve, ended: () => undefined, gone: () => undefined });
  expect(await received.promise).toBe("data");
});

test("a server may send a megabyte per call without waiting for the client", async () => {
  const window = Promise.withResolvers<unknown>();
  const client = await clientOfServer((stream) => {
    stream.on("error", () => undefined);
    window.resolve([
      stream.session?.remoteSettings.initialWindowSize,
      stream.session?.state.remoteWindowSize,
    ]);
  });
  await setImmediate();
  client.open(methods.talk, "talk");
  expect(await window.promise).toEqual([2 ** 20, 4 * 2 ** 20]);
});

describe("Heddle's server", () => {
  async function connected(): Promise<GrpcClient> {
    const limits = { messageMaxBytes: 2 ** 20, callsPerConnectionMax: 1024, idleMs: 60_000 };
    const deadlines = new Deadlines(systemClock);
    const grpc = new GrpcServer({ ...limits, clock: systemClock, deadlines, isAuthenticated: true });
    grpc.serve(
      methods.shout,
      unary(
        async (word: string) => word,
        () => undefined,
      ),
    );
    grpc.serve(methods.talk, (call) => call.write("ready"));
    const server = await listening(createServer((socket) => grpc.connect(socket)));
    const client = new GrpcClient({ server, tls: undefined, messageMaxBytes: limits.messageMaxBytes });
    cleanup.push(() => client.close());
    await client.reached(60_000);
    return client;
  }
  const echo = (client: GrpcClient, word: string) =>
    client.unary(methods.shout, word, { action: "echo", timeoutMs: 60_000 });

  test("answers 40 calls of 500 kB at once", async () => {
    const client = await connected();
    const replies = await Promise.all(Array.from({ length: 40 }, () => echo(client, "x".repeat(500_000))));
    expect(new Set(replies.map(({ length }) => length))).toEqual(new Set([500_000]));
  });

  test("keeps the connection of a client that cancels thousands of calls", async () => {
    const client = await connected();
    for (let round = 0; round < 8; round++) {
      const calls = Array.from({ length: 500 }, () => client.open(methods.talk, "wait"));
      await Promise.all(calls.map((call) => call.messages().next()));
      for (const call of calls) call.cancel();
    }
    expect(await echo(client, "still there")).toBe("still there");
  });
});

test.each([
  ["a status without a message", { "grpc-status": "13" }, "CONTROL_UNAVAILABLE"],
  ["a percent-encoded message", { "grpc-status": "8", "grpc-message": "too%20much" }, "CONTROL_LIMIT"],
  ["an invalid percent-encoding", { "grpc-status": "8", "grpc-message": "%E0%A4%A" }, "CONTROL_LIMIT"],
  ["a deadline", { "grpc-status": "4" }, "CONTROL_TIMEOUT"],
  ["no status", {}, "CONTROL_UNAVAILABLE"],
])("a call that ends with %s rejects", async (_, headers, expected) => {
  const client = await clientOfServer((stream) =>
    stream.respond({ ":status": 200, ...headers }, { endStream: true }),
  );
  await expect(claim(client)).rejects.toThrow(code(expected));
});

test("a call ends when its deadline passes, its caller aborts or the server resets it", async () => {
  const cut: number[] = [];
  const client = await clientOfServer((stream) => {
    stream.on("close", () => cut.push(stream.rstCode));
    stream.on("error", () => undefined);
  });
  await expect(claim(client, { timeoutMs: 20 })).rejects.toThrow(code("CONTROL_TIMEOUT"));
  const leaving = new AbortController();
  const left = claim(client, { signal: leaving.signal });
  leaving.abort(new Error("left"));
  await expect(left).rejects.toThrow("left");
  const cutting = await clientOfServer((stream) => stream.on("error", () => undefined).close(2));
  await expect(claim(cutting)).rejects.toThrow(code("CONTROL_UNAVAILABLE"));
});

test("a stream ends with its session", async () => {
  const client = await clientOfServer((stream) => stream.session?.destroy());
  const error = await new Promise((gone) => {
    const call = client.open(controlService.session, "keep session");
    call.read({ message: () => undefined, ended: () => undefined, gone });
  });
  expect(error).toEqual(code("CONTROL_UNAVAILABLE"));
  expect(() => client.open(controlService.session, "keep session")).toThrow(code("CONTROL_UNAVAILABLE"));
});

/** The client's behaviour towards gRPC's own server, and towards servers that misbehave. */
import { once } from "node:events";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { type MethodDefinition, Server as ReferenceServer, ServerCredentials } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import { controlService } from "../control-service.ts";
import { ClaimBlockRequestSchema } from "../proto/gen/fabric_pb.ts";
import { GrpcClient } from "./grpc-client.ts";

const cleanup: (() => void)[] = [];
afterEach(() => {
  for (const undo of cleanup.splice(0)) undo();
});

async function listening(server: Server): Promise<string> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanup.push(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function clientOf(server: string, limits: { readonly connectTimeoutMs?: number } = {}): GrpcClient {
  const client = new GrpcClient({
    ...{ server, tls: undefined, messageMaxBytes: 1024, connectTimeoutMs: 60_000 },
    ...limits,
  });
  cleanup.push(() => client.close());
  return client;
}

/** Returns a client of a server that handles each call with `answer`. */
async function answering(answer: (stream: ServerHttp2Stream) => void): Promise<GrpcClient> {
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
  ...{ path, requestStream: streams, responseStream: streams },
  ...{ requestSerialize: Buffer.from, requestDeserialize: String },
  ...{ responseSerialize: Buffer.from, responseDeserialize: String },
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

test.each([
  ["a status without a message", { "grpc-status": "13" }, "CONTROL_UNAVAILABLE"],
  ["a percent-encoded message", { "grpc-status": "8", "grpc-message": "too%20much" }, "CONTROL_LIMIT"],
  ["an invalid percent-encoding", { "grpc-status": "8", "grpc-message": "%E0%A4%A" }, "CONTROL_LIMIT"],
  ["a deadline", { "grpc-status": "4" }, "CONTROL_TIMEOUT"],
  ["no status", {}, "CONTROL_UNAVAILABLE"],
])("a call that ends with %s rejects", async (_, headers, expected) => {
  const client = await answering((stream) =>
    stream.respond({ ":status": 200, ...headers }, { endStream: true }),
  );
  await expect(claim(client)).rejects.toThrow(code(expected));
});

test("a call ends when its deadline passes, its caller aborts or the server resets it", async () => {
  const cut: number[] = [];
  const client = await answering((stream) => {
    stream.on("close", () => cut.push(stream.rstCode));
    stream.on("error", () => undefined);
  });
  await expect(claim(client, { timeoutMs: 20 })).rejects.toThrow(code("CONTROL_TIMEOUT"));
  const leaving = new AbortController();
  const left = claim(client, { signal: leaving.signal });
  leaving.abort(new Error("left"));
  await expect(left).rejects.toThrow("left");
  const cutting = await answering((stream) => stream.on("error", () => undefined).close(2));
  await expect(claim(cutting)).rejects.toThrow(code("CONTROL_UNAVAILABLE"));
});

test("a stream ends with its session", async () => {
  const client = await answering((stream) => stream.session?.destroy());
  const error = await new Promise((gone) => {
    const call = client.open(controlService.session, "keep session");
    call.read({ message: () => undefined, ended: () => undefined, gone });
  });
  expect(error).toEqual(code("CONTROL_UNAVAILABLE"));
  expect(() => client.open(controlService.session, "keep session")).toThrow(code("CONTROL_UNAVAILABLE"));
});

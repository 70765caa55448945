/** The connection to a member, against a server of grpc-js and against ports that are closed or silent. */
import dns from "node:dns/promises";
import { once } from "node:events";
import { constants, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { syncBuiltinESMExports } from "node:module";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { createSecureContext, type SecureContext } from "node:tls";
import { type handleUnaryCall, Server, ServerCredentials } from "@grpc/grpc-js";
import { expect, onTestFinished, test, vi } from "vitest";
import { listen } from "../../test/fixtures/listen.ts";
import { etcdLimits } from "./limits.ts";
import { Member } from "./member.ts";

const path = "/test/Echo";
const echo = { path, encode: Buffer.from, decode: (bytes: Uint8Array) => Buffer.from(bytes).toString() };
const longMs = 60_000;

/** Returns the text with the token; refuses "refuse", and never answers "hang". */
async function serve(port = 0) {
  const server = new Server();
  const answer: handleUnaryCall<string, string> = ({ request, metadata }, reply) => {
    if (request === "refuse") reply({ code: 9, details: "etcdserver: 100 % full" });
    else if (request !== "hang") reply(null, request + metadata.get("token").join());
  };
  server.register(path, answer, Buffer.from, String, "unary");
  onTestFinished(() => server.forceShutdown());
  const bound = await new Promise((resolve) =>
    server.bindAsync(`127.0.0.1:${port}`, ServerCredentials.createInsecure(), (_, taken) => resolve(taken)),
  );
  return { server, port: Number(bound) };
}

function memberAt(port: number, limits = {}, tls?: SecureContext): Member {
  const member = new Member(`127.0.0.1:${port}`, tls && (() => tls), { ...etcdLimits, ...limits });
  onTestFinished(() => member.close());
  return member;
}

test("a call ends with its reply, the server's status, its time limit or the limit of a reply", async () => {
  const member = memberAt((await serve()).port, { answerBytesMax: 100 });
  await member.ready(longMs);
  expect(await member.unary(echo, "a", { token: "t" }, longMs)).toBe("at");
  const refusal = { code: 9, details: "etcdserver: 100 % full" };
  await expect(member.unary(echo, "refuse", {}, longMs)).rejects.toMatchObject(refusal);
  await expect(member.unary(echo, "hang", {}, 5)).rejects.toMatchObject({ code: 4 });
  await expect(member.unary(echo, "x".repeat(101), {}, longMs)).rejects.toThrow("more than 100 bytes");
  await expect(member.unary({ ...echo, replyBytesMax: 2 }, "xxx", {}, longMs)).rejects.toThrow(
    "than 2 bytes",
  );
  expect(await member.unary(echo, "b", {}, longMs)).toBe("b");
});

test("a member that returns is connected again, and has to be admitted again", async () => {
  const { server, port } = await serve();
  const member = memberAt(port);
  await member.ready(longMs);
  member.admitted = true;
  const interrupted = member.unary(echo, "hang", {}, longMs).catch((error) => error);
  await member.unary(echo, "a", {}, longMs);
  server.forceShutdown();
  expect((await interrupted).details).toBeTypeOf("string");
  await vi.waitFor(() => expect(member.ready(longMs)).rejects.toThrow("ECONNREFUSED"), longMs);
  await serve(port);
  await vi.waitFor(() => member.ready(longMs), longMs);
  expect(member.admitted).toBe(false);
});

test.each([
  ["in plain text", undefined],
  ["with TLS", createSecureContext()],
])("a silent member gets a second attempt beside the first, and closing ends both, %s", async (_, tls) => {
  const accepted: Socket[] = [];
  const silent = createServer((socket) => accepted.push(socket.on("error", () => undefined).resume()));
  await once(silent.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void silent.close());
  const member = memberAt((silent.address() as AddressInfo).port, { reconnectMs: 0 }, tls);
  const open = () => accepted.map(({ closed }) => !closed);
  for (const expected of [[true], [true, true], [true, false, true]]) {
    await expect(member.ready(1)).rejects.toThrow("no connection could be made;");
    await vi.waitFor(() => expect(open()).toEqual(expected), longMs);
  }
  member.close();
  await vi.waitFor(() => expect(open()).toEqual([false, false, false]), longMs);
});

/** Passes each call to `answer`, and lists the connections. */
async function serveRaw(answer: (stream: ServerHttp2Stream) => void) {
  const sockets: Socket[] = [];
  const server = createHttp2Server().on("connection", (socket: Socket) => sockets.push(socket));
  server.on("stream", (stream: ServerHttp2Stream) => answer(stream.on("error", () => undefined)));
  return { port: await listen(server), open: () => sockets.map(({ closed }) => !closed) };
}

function echoRaw(stream: ServerHttp2Stream): void {
  stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 })).pipe(stream);
}

test("a call is sent once, even if the member refuses its stream", async () => {
  const refuse = vi.fn((stream: ServerHttp2Stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM));
  const member = memberAt((await serveRaw(refuse)).port);
  await member.ready(longMs);
  await expect(member.unary(echo, "a", {}, longMs)).rejects.toMatchObject({ code: 14 });
  expect(refuse).toHaveBeenCalledOnce();
});

test("after a GOAWAY, the call in progress finishes, and no call opens a connection", async () => {
  const { port, open } = await serveRaw((stream) => {
    stream.session?.goaway();
    echoRaw(stream);
  });
  const member = memberAt(port);
  await member.ready(longMs);
  member.admitted = true;
  expect(await member.unary(echo, "a", {}, longMs)).toBe("a");
  expect(member.admitted).toBe(false);
  await expect(member.unary(echo, "b", {}, longMs)).rejects.toThrow("the connection has ended");
  await vi.waitFor(() => expect(open()).toEqual([false]), longMs);
});

test.each([
  ["half of its stream ids are spent", { connectionCallsMax: 1 }],
  ["the round trip has doubled the time for a ping", { pingWaitMs: 2 * etcdLimits.pingWaitMs }],
])("a connection gets a successor when %s, and closes after its last call", async (_, change) => {
  const { port, open } = await serveRaw(echoRaw);
  const limits = { ...etcdLimits };
  const member = new Member(`127.0.0.1:${port}`, undefined, limits);
  onTestFinished(() => member.close());
  await member.ready(longMs);
  member.admitted = true;
  const reader = { reply: vi.fn(), ended: vi.fn() };
  const stream = member.stream(echo, {}, reader);
  Object.assign(limits, change);
  expect(await member.unary(echo, "a", {}, longMs)).toBe("a");
  await vi.waitFor(() => expect(member.admitted).toBe(false), longMs);
  stream.write("still here");
  await vi.waitFor(() => expect(reader.reply).toHaveBeenCalledWith("still here"), longMs);
  stream.cancel();
  await vi.waitFor(() => expect(open()).toEqual([false, true]), longMs);
  expect(reader.ended).not.toHaveBeenCalled();
});

test("a reply with an unknown compression fails only its call", async () => {
  const { port } = await serveRaw((stream) => {
    stream.respond({ "content-type": "application/grpc", "grpc-encoding": "unknown" });
    stream.write(Buffer.of(1, 0, 0, 0, 1, 0));
  });
  const member = memberAt(port);
  await member.ready(longMs);
  await expect(member.unary(echo, "a", {}, longMs)).rejects.toThrow("the reply is unreadable");
});

test("proxy variables have no effect", async () => {
  const proxy = await serveRaw(echoRaw);
  vi.stubEnv("grpc_proxy", `http://127.0.0.1:${proxy.port}`)
    .stubEnv("no_grpc_proxy", "")
    .stubEnv("no_proxy", "");
  onTestFinished(() => void vi.unstubAllEnvs());
  await memberAt((await serve()).port).ready(longMs);
  expect(proxy.open()).toEqual([]);
});

test("a member that refuses connections is reported with the system's reason", async () => {
  const { server, port } = await serve();
  server.forceShutdown();
  await expect(memberAt(port).ready(longMs)).rejects.toThrow(
    `no connection could be made: connect ECONNREFUSED 127.0.0.1:${port}; check`,
  );
});

test("a name that cannot be resolved is reported with the resolver's reason, and is looked up again", async () => {
  const { port } = await serve();
  const lookup = vi.spyOn(dns, "lookup").mockRejectedValue(new Error("getaddrinfo ENOTFOUND etcd.test"));
  syncBuiltinESMExports();
  const member = new Member(`etcd.test:${port}`, undefined, etcdLimits);
  onTestFinished(() => {
    member.close();
    lookup.mockRestore();
    syncBuiltinESMExports();
  });
  await expect(member.ready(longMs)).rejects.toThrow("could be made: getaddrinfo ENOTFOUND etcd.test; check");
  lookup.mockResolvedValue([{ address: "127.0.0.1", family: 4 }] as never);
  await vi.waitFor(() => member.ready(longMs), longMs);
});

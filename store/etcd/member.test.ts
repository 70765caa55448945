/** The connection to a member, against a server of grpc-js and against ports that are closed or silent. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type handleUnaryCall, Server, ServerCredentials } from "@grpc/grpc-js";
import { expect, onTestFinished, test, vi } from "vitest";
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

function memberAt(port: number, limits = {}): Member {
  const member = new Member(`127.0.0.1:${port}`, undefined, { ...etcdLimits, ...limits });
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

test("a silent member gets a second attempt beside the first, and closing ends both", async () => {
  const accepted: Socket[] = [];
  const silent = createServer((socket) => accepted.push(socket.on("error", () => undefined).resume()));
  await once(silent.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void silent.close());
  const member = memberAt((silent.address() as AddressInfo).port, { reconnectMs: 0 });
  const open = () => accepted.map(({ closed }) => !closed);
  for (const expected of [[true], [true, true], [true, false, true]]) {
    await expect(member.ready(1)).rejects.toThrow("no connection could be made;");
    await vi.waitFor(() => expect(open()).toEqual(expected), longMs);
  }
  member.close();
  await vi.waitFor(() => expect(open()).toEqual([false, false, false]), longMs);
});

import { once } from "node:events";
import { statSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { installDocker, uninstallDocker } from "./install.ts";
import { PluginServer, type PluginServerLimits } from "./plugin-server.ts";

let directory: string;
let server: PluginServer | undefined;
const socketPath = () => join(directory, "plugins", "heddle.sock");

beforeEach(() => {
  directory = testDirectory();
});

afterEach(async () => {
  await server?.close();
  server = undefined;
});

async function listen(limits: Partial<PluginServerLimits> = {}): Promise<void> {
  const answer = async (method: string, body: Uint8Array) => ({
    status: method === "Known.Method" ? 200 : 404,
    body: { method, text: Buffer.from(body).toString() },
  });
  server = await PluginServer.listen({ socketPath: socketPath(), answer, limits });
}

/** Sends a request like an engine, without content type. */
function post(path: string, body: string, method = "POST"): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath: socketPath(), path, method }, (response) => {
      let text = "";
      response.on("data", (data: Buffer) => {
        text += data.toString();
      });
      response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

test("only root can use the socket, which is removed at the end", async () => {
  await listen();
  expect(statSync(socketPath()).mode & 0o777).toBe(0o600);
  await server?.close();
  server = undefined;
  expect(statSync(socketPath(), { throwIfNoEntry: false })).toBeUndefined();
});

test("a call needs no content type", async () => {
  await listen();
  const { status, text } = await post("/Known.Method", '{"a":1}');
  expect({ status, ...JSON.parse(text) }).toEqual({ status: 200, method: "Known.Method", text: '{"a":1}' });
  expect((await post("/Unknown", "")).status).toBe(404);
});

const call = "POST /Known.Method HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}";

test("an answer closes its connection, so that the engine keeps no idle one", async () => {
  await listen();
  const socket = connect(socketPath());
  socket.write(call);
  expect(await readText(socket)).toMatch(/^HTTP\/1.1 200.*connection: close/is);
});

test("a stop answers a call whose connection it has accepted, and does not wait for a silent one", async () => {
  await listen({ closeGraceMs: 500 });
  const late = connect(socketPath());
  const silent = connect(socketPath());
  await Promise.all([once(late, "connect"), once(silent, "connect")]);
  await post("/Known.Method", "");
  const closed = server?.close();
  late.write(call);
  expect(await Promise.all([readText(late), readText(silent)])).toEqual([
    expect.stringMatching(/^HTTP\/1.1 200/),
    "",
  ]);
  await closed;
});

test("too large a body, and a call other than POST, are refused with an object", async () => {
  await listen({ bodyBytesMax: 64 });
  const large = await post("/Known.Method", "x".repeat(100_000));
  expect(large.status).toBe(413);
  expect(JSON.parse(large.text)).toHaveProperty("Err");
  expect((await post("/Known.Method", "", "GET")).status).toBe(405);
});

test("the socket of a terminated agent is replaced, one in use is not", async () => {
  await listen();
  await expect(
    PluginServer.listen({ socketPath: socketPath(), answer: async () => ({ status: 200, body: {} }) }),
  ).rejects.toThrow("another agent uses the socket");
  await server?.close();
  await new Promise<void>((resolve) => {
    // Simulates a killed server, which leaves its socket, with one that does not unlink it.
    const left = createServer();
    left.listen(socketPath(), () => {
      (left as unknown as { _handle: { close(): void } })._handle.close();
      resolve();
    });
  });
  await listen();
  expect((await post("/Known.Method", "")).status).toBe(200);
});

test("install writes one line, a repetition changes nothing, and uninstall removes only that file", () => {
  const options = { pluginDir: join(directory, "etc"), address: "unix:///run/heddle/docker.sock" };
  const path = join(directory, "etc", "heddle.spec");
  expect(installDocker({ ...options, dryRun: true })).toEqual([{ kind: "write", path }]);
  expect(statSync(path, { throwIfNoEntry: false })).toBeUndefined();
  expect(installDocker(options)).toEqual([{ kind: "write", path }]);
  expect(installDocker(options)).toEqual([{ kind: "keep", path }]);
  expect(uninstallDocker(options)).toEqual([{ kind: "remove", path }]);
  expect(uninstallDocker(options)).toEqual([]);
});

test("a foreign spec file stays", () => {
  const options = { pluginDir: directory, address: "unix:///run/heddle/docker.sock" };
  writeFileSync(join(directory, "heddle.spec"), "tcp://192.0.2.1:99\n");
  for (const act of [installDocker, uninstallDocker])
    expect(() => act(options)).toThrow("belongs to another program");
});

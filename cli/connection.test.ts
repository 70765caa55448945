/** The API that a command uses when the shell has Consul's variables. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { connect, connectAgent } from "./connection.ts";

const runDir = "/nonexistent";
const notHeddle = { code: "API_NOT_HEDDLE" };

function inherit(address: string): void {
  vi.stubEnv("CONSUL_HTTP_ADDR", address);
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** Accepts every request for a key, and answers the others as Consul does. */
async function consul(unknownPath = "Invalid URL path: not a recognized HTTP API endpoint") {
  const requests: string[] = [];
  const server = createServer(({ method, url = "" }, response) => {
    if (method !== "OPTIONS") requests.push(`${method} ${url}`);
    if (url.startsWith("/v1/kv/")) response.end("true");
    else response.writeHead(404).end(unknownPath);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

test.each([undefined, ""])(
  "a Consul that CONSUL_HTTP_ADDR names gets no request (its 404: %j)",
  async (text) => {
    const { address, requests } = await consul(text);
    inherit(address);
    const client = connect({ runDir });
    await expect(client.kvPut("color", "old")).rejects.toThrow(/Consul's.*unset CONSUL_HTTP_ADDR/);
    await expect(client.status()).rejects.toMatchObject(notHeddle);
    await expect(client.download("/v1/snapshot", async () => {})).rejects.toMatchObject(notHeddle);
    await expect(connectAgent(runDir).purgePlan()).rejects.toThrow("/nonexistent/api.sock");
    expect(requests).toEqual([]);
  },
);

test("--http reaches the keys of a Consul, and Heddle's own routes name it instead of advising an upgrade", async () => {
  const client = connect({ runDir, http: `http://${(await consul()).address}` });
  expect(await client.kvPut("color", "red")).toBe(true);
  await expect(client.status()).rejects.toMatchObject(notHeddle);
});

test("CONSUL_HTTP_ADDR may name a proxy that passes only keys", async () => {
  inherit((await consul("<h1>Not Found</h1>")).address);
  expect(await connect({ runDir }).kvPut("color", "red")).toBe(true);
});

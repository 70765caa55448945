/**
 * The store when Consul denies its token, is unreachable, or has an IPv6 address, simulated by a proxy in front of a
 * real API.
 */
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test } from "vitest";
import { keys, put, write } from "../../test/contract/store-subject.ts";
import { waitFor } from "../../test/lab/command.ts";
import { type ConsulApiServer, consulApiServer } from "../../test/lab/consul-api-server.ts";
import { ConsulStore, type ConsulStoreOptions } from "./consul-store.ts";

type Operations = readonly { readonly KV: { readonly Verb: string } }[];

let api: ConsulApiServer;
let proxy: Server;
let store: ConsulStore | undefined;
/** True while the token is read-only. */
let isReadOnly = false;
let refused = 0;

beforeEach(async () => {
  [isReadOnly, refused] = [false, 0];
  api = await consulApiServer();
  proxy = createServer((incoming, answer) => void passOn(incoming, answer).catch(() => answer.destroy()));
  await new Promise<void>((resolve) => void proxy.listen(0, "::1", resolve));
});
afterEach(async () => {
  await store?.close();
  proxy.closeAllConnections();
  proxy.close();
  await api?.dispose();
});

async function passOn(incoming: IncomingMessage, answer: ServerResponse): Promise<void> {
  const body =
    incoming.method === "PUT" && incoming.url?.startsWith("/v1/txn") ? await json(incoming) : undefined;
  if (isReadOnly && (body as Operations | undefined)?.some(({ KV }) => /^(cas|set)$/.test(KV.Verb))) {
    refused++;
    const errors = [{ OpIndex: 2, What: "Permission denied: token lacks permission 'key:write'" }];
    answer.writeHead(409, { "content-type": "application/json" });
    answer.end(JSON.stringify({ Results: null, Errors: errors }));
    return;
  }
  const { method, url, headers } = incoming;
  const [host = "", port = ""] = api.address.split(":");
  const onward = request({ host, port, method, path: url, headers }, (given) => {
    answer.writeHead(given.statusCode ?? 500, given.headers);
    given.pipe(answer);
  });
  onward.on("error", () => answer.destroy());
  if (body === undefined) incoming.pipe(onward);
  else onward.end(JSON.stringify(body));
}

async function open(consulLimits: ConsulStoreOptions["consulLimits"] = {}): Promise<ConsulStore> {
  const { port } = proxy.address() as AddressInfo;
  store = await ConsulStore.open({ addresses: [`[::1]:${port}`], prefix: "heddle/", consulLimits });
  return store;
}

test("connects to an IPv6 address", async () => {
  const opened = await open();
  await write(opened, put("k", "1"));
  expect(await keys(opened)).toEqual(["k"]);
});

test("refuses a write at once when the token lacks the permission", async () => {
  const opened = await open();
  isReadOnly = true;
  await expect(write(opened, put("k", "1"))).rejects.toMatchObject({ code: "STORE_DENIED" });
  expect(refused).toBe(1);
  isReadOnly = false;
  await write(opened, put("later", "1"));
  expect(await keys(opened)).toEqual(["later"]);
});

test("does not treat a denied renewal as the end of a lease", async () => {
  const opened = await open();
  const { id } = await opened.grantLease(60_000);
  isReadOnly = true;
  await expect(opened.keepAlive(id)).rejects.toMatchObject({ code: "STORE_DENIED" });
});

test("closes while Consul is unreachable; a write in progress is ambiguous", async () => {
  const opened = await open({ requestTimeoutMs: 500 });
  await api.stop();
  const waiting = expect(write(opened, put("k", "1"))).rejects.toMatchObject({ code: "STORE_AMBIGUOUS" });
  let isClosed = false;
  void opened.close().then(() => (isClosed = true));
  await waitFor("the store to close", () => isClosed || undefined);
  await waiting;
});

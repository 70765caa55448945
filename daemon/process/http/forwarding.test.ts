/** Streams of the API through an agent, with its own listener, real gRPC, and the API of a server. */

import { randomBytes } from "node:crypto";
import { afterEach, describe, expect, test } from "vitest";
import { ApiClient, createApi } from "../../../api/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { controlClientLimits } from "../../../control/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { listen, agentSelf as self, until } from "../../../test/fixtures/api.ts";
import { EventReader } from "../../../test/fixtures/events.ts";
import { forwardTo, serveForwarded, sharingCalls } from "./forwarding.ts";

const fabrics: TestFabric[] = [];
afterEach(async () => {
  for (const fabric of fabrics.splice(0)) await fabric.close();
});

async function behindAgent(streamsMax = 8) {
  const fabric = new TestFabric();
  fabrics.push(fabric);
  const start = async () => {
    const late: { api?: ReturnType<typeof createApi> } = {};
    const handle = (request: Parameters<ReturnType<typeof createApi>>[0]) =>
      late.api?.(request) ?? Promise.reject();
    const server = await fabric.server({
      http: serveForwarded(handle),
    });
    const { registry, writer } = server;
    late.api = createApi({
      self,
      clock: systemClock,
      server: { registry, writer, streamsMax },
      heartbeatEveryMs: 20,
    });
    return server;
  };
  const servers = [await start(), await start()] as const;
  // Without hedging, the agent uses the first server however slowly it answers.
  const limits = { backoffMinMs: 10, backoffMaxMs: 50, hedgeMs: 600_000 };
  const { client } = fabric.agent(
    servers.map(({ address }) => address),
    { limits },
  );
  await until(() => client.state.connected);
  const http = await listen(createApi({ self, clock: systemClock, forward: forwardTo(client) }));
  return { servers, client, http };
}

describe("an event stream through an agent", () => {
  test("is served by the server, and resumes at another server from the same position", async () => {
    const { servers, client, http } = await behindAgent();
    const [first, second] = servers;
    const reader = await EventReader.open(http.port, "/v1/heddle/watch/kv/a/");
    expect(reader.headers["content-type"]).toBe("text/event-stream");
    await reader.until("synced");
    await first.writer.kvPut("a/1", Buffer.from("1"));
    expect(await reader.next()).toMatchObject({ event: "add", data: { key: "a/1" } });
    await first.close();
    // The reader is disconnected instead of waiting forever.
    expect(await reader.until("never")).toEqual([]);
    await second.writer.kvPut("a/2", Buffer.from("2"));
    await until(() => client.state.connected && client.state.address === second.address);
    const again = await EventReader.open(http.port, "/v1/heddle/watch/kv/a/", reader.lastEventId);
    expect(await again.next()).toMatchObject({ event: "add", data: { key: "a/2" } });
    again.close();
    await http.close();
  });

  test("forwards refusals, and ends the server's stream when the reader disconnects", async () => {
    const { http, servers } = await behindAgent(1);
    const path = "/v1/heddle/watch/kv/";
    const old = await EventReader.open(http.port, path, "1@deadbeef");
    expect([old.status, JSON.parse(await old.body())]).toMatchObject([410, { code: "REGISTRY_COMPACTED" }]);
    const reader = await EventReader.open(http.port, path);
    expect((await EventReader.open(http.port, path)).status).toBe(429);
    reader.close();
    let status = 0;
    while (status !== 200) {
      const next = await EventReader.open(http.port, path);
      status = next.status;
      next.close();
    }
    expect(servers[0].registry.status().following).toBe(true);
    await http.close();
  });

  test("larger than a window arrives complete, at the reader's pace", async () => {
    const { http, servers } = await behindAgent();
    const value = Buffer.alloc(200_000, "x");
    const keys = Array.from({ length: 60 }, (_, at) => `k/${String(at).padStart(2, "0")}`);
    for (const key of keys) await servers[0].writer.kvPut(key, value);
    const reader = await EventReader.open(http.port, "/v1/heddle/watch/kv/k/");
    const events = await reader.until("synced");
    expect(events.slice(0, -1).map(({ data }) => data["key"])).toEqual(keys);
    expect(events.slice(0, -1).every(({ data }) => (data["value"] as string).length > 200_000)).toBe(true);
    reader.close();
    await http.close();
  });
});

describe("a snapshot through an agent", () => {
  test("is saved and restored completely, although larger than any message of the protocol", async () => {
    const { http, servers } = await behindAgent();
    const { writer, registry } = servers[0];
    // Data that does not compress: 12 MiB stay 12 MiB.
    const values = Array.from({ length: 40 }, () => randomBytes(300_000));
    for (const [at, value] of values.entries()) await writer.kvPut(`k/${at}`, value);
    const agent = new ApiClient({ kind: "tcp", host: "127.0.0.1", port: http.port });
    const { status, body: archive } = await agent.exchange("GET", "/v1/snapshot");
    expect([status, archive.length > 11_000_000]).toEqual([200, true]);
    await writer.kvDeleteTree("");
    const cut = await agent.exchange("PUT", "/v1/snapshot", archive.subarray(0, 9_000_000));
    expect([cut.status, registry.kvKeys("")]).toEqual([400, []]);
    expect((await agent.exchange("PUT", "/v1/snapshot", archive)).status).toBe(200);
    for (const [at, value] of values.entries())
      expect(Buffer.compare(registry.kv(`k/${at}`)?.value ?? Buffer.alloc(0), value)).toBe(0);
    await http.close();
  });
});

describe("an agent at its limit of forwarded requests", () => {
  test("leaves room for the writes of the client whose blocking queries have reached it", async () => {
    const { servers, client } = await behindAgent();
    const forward = sharingCalls(forwardTo(client), controlClientLimits, systemClock);
    const send = (method: string, target: string) =>
      forward({ method, target, headers: {}, body: new Uint8Array() });
    const index = Math.max(1, servers[0].registry.index);
    for (let key = 0; key < 1024; key++) send("GET", `/v1/kv/${key}?index=${index}`).catch(() => undefined);
    await until(() => servers[0].registry.status().waiters === 1024);
    await expect(send("GET", `/v1/kv/more?index=${index}`)).rejects.toMatchObject({ code: "CONTROL_LIMIT" });
    const writes = await Promise.all(Array.from({ length: 48 }, () => send("PUT", "/v1/kv/written")));
    expect(new Set(writes.map(({ status }) => status))).toEqual(new Set([200]));
  });

  test("ends the oldest stream of the largest client for that of another one", async () => {
    const { client } = await behindAgent();
    const forward = sharingCalls(forwardTo(client), { callsMax: 2, callsReserved: 0 }, systemClock);
    const http = await listen(createApi({ self, clock: systemClock, forward }));
    const open = (token: string) => EventReader.open(http.port, `/v1/heddle/watch/kv/?token=${token}`);
    const readers = [await open("a"), await open("a"), await open("a"), await open("b")];
    expect(readers.map(({ status }) => status)).toEqual([200, 200, 429, 200]);
    await readers[0]?.until("its end");
    for (const reader of readers) reader.close();
    await http.close();
  });
});

/** The limits that the clients of the HTTP API share. */
import { expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { startApi } from "../../test/fixtures/api.ts";
import { EventReader } from "../../test/fixtures/events.ts";
import { RawConnection, startHttp } from "../../test/fixtures/raw-http.ts";
import { type ApiHandler, type ByteStream, plainText } from "./request.ts";
import { clientOf } from "./request-client.ts";
import { RequestShares } from "./request-shares.ts";

function limited(handle: ApiHandler, max: number, spare: number) {
  const limit = { what: "requests", limit: "max", code: "API_LIMIT", max, spare } as const;
  const shared = new RequestShares(limit, systemClock).around(handle);
  return (token: string, target: string, signal?: AbortSignal) =>
    shared({ method: "GET", target, headers: { "x-consul-token": token }, body: new Uint8Array(), signal });
}

const untilAborted: ApiHandler = async ({ target, signal }) =>
  target.includes("index")
    ? new Promise((_, reject) => signal?.addEventListener("abort", () => reject(signal.reason)))
    : plainText(200, "");

test("a blocking query displaces one of the largest client, whose other requests still pass", async () => {
  const get = limited(untilAborted, 2, 2);
  const leaving = new AbortController();
  const watch = (token: string) => get(token, "/?index=1", leaving.signal).catch((error: unknown) => error);
  const oldest = watch("a");
  const second = watch("a");
  expect(await watch("a")).toMatchObject({ code: "API_LIMIT" });
  expect(await get("a", "/")).toMatchObject({ status: 200 });
  const other = watch("b");
  expect(await oldest).toMatchObject({ code: "API_LIMIT" });
  leaving.abort("left");
  expect(await Promise.all([second, other])).toEqual(["left", "left"]);
});

test("a streamed response counts until it is read, ended or abandoned", async () => {
  async function* parts() {
    yield new Uint8Array(1);
  }
  const get = limited(async () => ({ status: 200, headers: {}, body: parts() }), 1, 0);
  const open = async (signal?: AbortSignal) => (await get("a", "/", signal)).body as ByteStream;
  const first = await open();
  await expect(open()).rejects.toMatchObject({ code: "API_LIMIT" });
  for await (const part of first) expect(part).toHaveLength(1);
  await (await open())[Symbol.asyncIterator]().return?.();
  const leaving = new AbortController();
  await open(leaving.signal);
  leaving.abort();
  await open();
});

test("an event stream ends the oldest stream of the largest client", async () => {
  const { http } = await startApi({ streamsMax: 2 });
  const open = (token: string) => EventReader.open(http.port, `/v1/heddle/watch/kv/?token=${token}`);
  const readers = [await open("a"), await open("a"), await open("a"), await open("b")];
  expect(readers.map(({ status }) => status)).toEqual([200, 200, 429, 200]);
  await readers[0]?.until("its end");
  for (const reader of readers) reader.close();
});

test("on loopback, a connection closes the oldest one of the token that has most", async () => {
  const { http } = await startHttp(async () => plainText(200, "done"), { connectionsMax: 2 });
  const connect = async (token: string) => {
    const wire = await RawConnection.open(http.port);
    wire.send(`GET / HTTP/1.1\r\nHost: x\r\nX-Consul-Token: ${token}\r\n\r\n`);
    await wire.until("done");
    return wire;
  };
  const oldest = await connect("a");
  await connect("a");
  await connect("b");
  expect(await oldest.toEnd()).toBe("");
  await expect(connect("c")).rejects.toThrow(/the connection ended/);
});

test("a client without a token is its address, and names another one only through an agent", () => {
  const request = { target: "/", headers: { "x-forwarded-for": "10.0.0.9" }, remote: "::ffff:10.0.0.1" };
  expect(clientOf(request)).toBe("10.0.0.1");
  expect(clientOf({ ...request, node: "h1" })).toBe("10.0.0.9 on node h1");
  expect(clientOf({ target: "/", headers: { "x-forwarded-for": "text" }, node: "h1" })).toBe(
    "a client on node h1",
  );
});

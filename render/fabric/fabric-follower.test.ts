/** Views are complete at any time: during the first load, after a disconnect, and while a new stream begins. */
import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { describe, expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { renderLimits } from "../limits.ts";
import { FabricFollower } from "./fabric-follower.ts";
import { distinctQueries, type Query } from "./query.ts";

const web: Query = { kind: "service", name: "web" };

function start() {
  const clock = new ManualClock();
  const opened: { readonly path: string; readonly body: PassThrough }[] = [];
  const changes: string[] = [];
  const failures: unknown[] = [];
  const remote = { datacenters: ["dc1"], state: "stale" as "stale" | "unreachable" };
  const client = {
    exchange: async (_method: string, path: string) =>
      remote.state === "stale" && !path.includes("index=")
        ? { status: 200, headers: { "x-consul-index": "7" }, body: Buffer.from('{"web":[]}') }
        : { status: 500, headers: {}, body: Buffer.from("Remote DC has no server currently reachable") },
    download: (path: string, take: (body: IncomingMessage) => Promise<void>) => {
      const body = Object.assign(new PassThrough(), { headers: {} });
      opened.push({ path, body });
      return take(body as unknown as IncomingMessage);
    },
    json: async () => remote.datacenters as never,
  };
  const follower = new FabricFollower({
    client,
    clock,
    onChange: (kind) => changes.push(kind),
    onFailure: (error) => error !== undefined && failures.push(error),
  });
  /** Sends events on the latest stream. */
  const send = async (...events: readonly (readonly [string, string])[]) => {
    const text = events.map(
      ([event, id]) => `event: ${event}\ndata: ${JSON.stringify({ name: "web", id })}\n\n`,
    );
    opened.at(-1)?.body.write(text.join(""));
    await clock.advance(0);
  };
  const ids = () =>
    [...(follower.views.get("service web")?.values() ?? [])].map((item) => (item as { id: string }).id);
  return { remote, clock, opened, changes, failures, follower, send, ids };
}

describe("FabricFollower", () => {
  test("has a view when all items have arrived, and follows changes", async () => {
    const { follower, opened, changes, send, ids } = start();
    follower.follow([web]);
    expect(opened.map(({ path }) => path)).toEqual(["/v1/heddle/watch/services/web"]);
    await send(["current", "a"], ["current", "b"]);
    expect(follower.views.size).toBe(0);
    await send(["synced", ""]);
    expect(ids()).toEqual(["a", "b"]);
    await send(["delete", "a"], ["add", "c"]);
    expect(ids()).toEqual(["b", "c"]);
    expect(changes).toEqual(["loaded", "changed"]);
  });

  test("keeps the previous view after a disconnect until the new one is complete", async () => {
    const { clock, follower, opened, send, ids } = start();
    follower.follow([web]);
    await send(["current", "a"], ["current", "b"], ["synced", ""]);
    opened[0]?.body.end();
    await clock.advance(1000);
    expect(opened).toHaveLength(2);
    await send(["current", "b"]);
    expect(ids()).toEqual(["a", "b"]);
    await send(["synced", ""]);
    expect(ids()).toEqual(["b"]);
  });

  test("reports a broken stream and opens it again, but not one that nobody reads any more", async () => {
    const { clock, follower, opened, failures } = start();
    follower.follow([web]);
    opened[0]?.body.destroy(new Error("reset"));
    await clock.advance(1000);
    expect(failures).toEqual([expect.objectContaining({ message: "reset" })]);
    expect(opened).toHaveLength(2);
    follower.follow([]);
    await clock.advance(60_000);
    expect(opened).toHaveLength(2);
    expect(opened[1]?.body.destroyed).toBe(true);
  });
});

test("an outage is reported for one query only", async () => {
  const { clock, follower, opened, failures } = start();
  follower.follow([web, { kind: "nodes" }]);
  for (const { body } of opened) body.destroy(new Error("reset"));
  await clock.advance(1000);
  expect(failures).toHaveLength(1);
});

test("a link keeps its view while it is stale or briefly unreachable", async () => {
  const { clock, follower, remote, changes, failures } = start();
  const seconds = async (count: number) => {
    for (let at = 0; at < count; at++) await clock.advance(1000);
  };
  follower.follow([{ kind: "linked", datacenter: "dc2" }]);
  await seconds(60);
  remote.state = "unreachable";
  await seconds(3);
  expect(changes).toEqual(["loaded"]);
  await seconds(9);
  expect([...follower.unreachable]).toEqual(["dc2"]);
  remote.state = "stale";
  await seconds(2);
  expect([...follower.unreachable]).toEqual([]);
  expect([...(follower.views.get("linked dc2")?.values() ?? [])]).toEqual(["web"]);
  expect([changes, failures]).toEqual([["loaded", "changed", "changed"], []]);
});

test("the datacenters change with a new link, but not with round trips", async () => {
  const { clock, follower, remote, changes } = start();
  follower.follow([{ kind: "datacenters" }]);
  await clock.advance(0);
  for (const names of ["dc1 b a", "dc1 a b"]) {
    remote.datacenters = names.split(" ");
    await clock.advance(renderLimits.datacentersMs);
    expect([...(follower.views.get("datacenters")?.keys() ?? [])]).toEqual(["dc1", "a", "b"]);
  }
  expect(changes).toEqual(["loaded", "changed"]);
});

test("distinctQueries() replaces many single services by one stream of all", () => {
  const services = (count: number) =>
    Array.from({ length: count }, (_, at): Query => ({ kind: "service", name: `s${at}` }));
  expect(distinctQueries([...services(16), ...services(16)]).size).toBe(16);
  expect([...distinctQueries([...services(17), { kind: "nodes" }]).keys()]).toEqual(["nodes", "services"]);
});

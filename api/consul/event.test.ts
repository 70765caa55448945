/** User events: firing, listing, waiting, and their maximum number. */
import { expect, test } from "vitest";
import { startApi, until } from "../../test/fixtures/api.ts";
import type { ApiRequest } from "../http/request.ts";

test("Consul's npm client fires and lists them", async () => {
  const { consul } = await startApi();
  expect(await consul.event.list()).toEqual([]);
  await consul.agent.service.register({ name: "web", tags: ["v1"] });
  const fired = await consul.event.fire({
    name: "deploy",
    payload: "53",
    service: "web",
    tag: "v1",
    node: "n.",
  });
  expect(fired).toMatchObject({
    Name: "deploy",
    Payload: "53",
    ServiceFilter: "web",
    TagFilter: "v1",
    NodeFilter: "n.",
  });
  await consul.event.fire("other");
  const all = await consul.event.list();
  expect(all.map(({ Name }: { Name: string }) => Name)).toEqual(["deploy", "other"]);
  expect(await consul.event.list("deploy")).toMatchObject([{ ID: fired.ID, Payload: "53" }]);
});

test("a waiting reader wakes for the next event", async () => {
  const { client, registry } = await startApi();
  await client.exchange("PUT", "/v1/event/fire/a");
  const { headers } = await client.exchange("GET", "/v1/event/list");
  const poll = client.exchange("GET", `/v1/event/list?index=${String(headers["x-consul-index"])}`);
  await until(() => registry.status().waiters === 1);
  await client.exchange("PUT", "/v1/event/fire/b");
  expect(JSON.parse((await poll).body.toString())).toHaveLength(2);
});

test("the oldest event is deleted when a new one exceeds the maximum", async () => {
  const { writer, registry } = await startApi();
  const event = { payload: "", nodeFilter: "", serviceFilter: "", tagFilter: "" };
  for (let at = 0; at < 260; at++) await writer.fireEvent({ ...event, name: String(at) });
  expect(registry.events()).toHaveLength(256);
  expect(registry.events()[0]?.name).toBe("4");
});

test("a payload above the limit is rejected", async () => {
  const { client } = await startApi();
  const fire = async (name: string, body: string) =>
    (await client.exchange("PUT", `/v1/event/fire/${name}`, body)).status;
  expect(await fire("a", "x".repeat(8192))).toBe(200);
  expect(await fire("a", "x".repeat(8193))).toBe(413);
  expect(await fire("a".repeat(513), "")).toBe(400);
  expect(await fire("", "")).toBe(400);
});

test("only the nodes that match the filters list an event, with their services of that moment", async () => {
  const { client, handle, writer, registry } = await startApi();
  const register = (Node: string, Tags: readonly string[]) =>
    client.send(
      "PUT",
      "/v1/catalog/register",
      JSON.stringify({ Node, Address: "192.0.2.7", Service: { Service: "web", Tags } }),
    );
  await register("h1", ["canary"]);
  await register("h2", []);
  const filters = {
    all: "",
    node: "node=^h2$",
    web: "service=^web$",
    canary: "service=w.b&tag=canary",
    both: "node=h2&service=web&tag=canary",
  };
  for (const [name, query] of Object.entries(filters))
    await client.send("PUT", `/v1/event/fire/${name}?${query}`);
  await register("h3", ["canary"]);
  await writer.deregisterService("h1", "web");
  await registry.barrier();
  const listedAt = async (node: string) => {
    const { body } = await handle({
      method: "GET",
      target: "/v1/event/list",
      headers: {},
      body: new Uint8Array(),
      node,
      signal: new AbortController().signal,
    } as ApiRequest);
    return JSON.parse(Buffer.from(body as Uint8Array).toString()).map(({ Name }: { Name: string }) => Name);
  };
  expect(await listedAt("h1")).toEqual(["all", "web", "canary"]);
  expect(await listedAt("h2")).toEqual(["all", "node", "web"]);
  expect(await listedAt("h3")).toEqual(["all"]);
  expect((await client.exchange("PUT", "/v1/event/fire/a?tag=canary")).status).toBe(400);
});

/** The whole path from the HTTP API to files, without a load balancer. */
import { describe, expect, onTestFinished, test } from "vitest";
import { ApiClient } from "../api/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { firstToken, startApi, until } from "../test/fixtures/api.ts";
import type { Render } from "./author.ts";
import { evaluate, type Files } from "./evaluate/evaluate.ts";
import { Renderer, type RendererOptions } from "./renderer.ts";

async function start(render: Render, changes: Partial<RendererOptions> = {}) {
  const api = await startApi();
  const published: Files[] = [];
  const logged: string[] = [];
  const log = (fields: object, message: string) => void logged.push(`${message} ${JSON.stringify(fields)}`);
  const renderer = new Renderer({
    name: "test",
    client: api.client,
    clock: systemClock,
    quiet: { minMs: 20, maxMs: 200 },
    log: { info: log, warn: log, error: log },
    template: () => ({ evaluate: (data) => evaluate(render, data), close: () => undefined }),
    publish: async (files) => {
      published.push(files);
      return { changed: [], isReloaded: false };
    },
    ...changes,
  });
  onTestFinished(() => renderer.close());
  const register = (id: string) =>
    api.consul.agent.service.register({ id, name: "web", address: "10.0.0.1", port: Number(id) });
  return { ...api, renderer, published, logged, register };
}

const ports: Render = ({ service, key }) =>
  `${key("title")}: ${service("web")
    .map(({ port }) => port)
    .join()}`;

test("waits for complete data, names what is missing, and follows changes", async () => {
  const { client, renderer, published, logged, register, consul } = await start(ports);
  const stop = new AbortController();
  const running = renderer.run(stop.signal);
  await until(() => logged.some((line) => line.includes("key title; a healthy instance of service web")));
  expect(published).toEqual([]);
  await client.kvPut("title", "shop");
  await register("80");
  await until(() => published.some((files) => files[""] === "shop: 80"));
  await register("81");
  await until(() => published.at(-1)?.[""] === "shop: 80,81");
  await consul.agent.service.deregister("80");
  await consul.agent.service.deregister("81");
  await until(() => published.at(-1)?.[""] === "shop: ");
  expect(logged).toContainEqual(expect.stringContaining("service web has no instance left"));
  stop.abort();
  await running;
});

test("once() returns after the first complete rendering, or says what is missing", async () => {
  const { client, renderer, published, register } = await start(ports);
  await client.kvPut("title", "shop");
  await register("80");
  await renderer.once(30_000);
  expect(published).toEqual([{ "": "shop: 80" }]);

  const clock = new ManualClock();
  const late = await start(ports, { clock });
  const refused = expect(late.renderer.once(500)).rejects.toMatchObject({
    code: "RENDER_INCOMPLETE",
    message: expect.stringContaining("key title; a healthy instance of service web"),
  });
  await until(() => late.logged.some((line) => line.startsWith("waiting for data")));
  await clock.advance(500);
  await refused;
});

test("repeats a failed publication without a change, and logs its error once", async () => {
  let attempts = 0;
  const publish = async () => {
    if (++attempts < 3) throw new Error("disk is full");
    return { changed: ["/a"], isReloaded: true };
  };
  const clock = {
    ...systemClock,
    setTimer: (ms: number, run: () => void) => systemClock.setTimer(ms / 100, run),
  };
  const { renderer, logged } = await start(() => "text", { publish, clock });
  const stop = new AbortController();
  const running = renderer.run(stop.signal);
  await until(() => logged.some((line) => line.startsWith("rendered")));
  expect(attempts).toBe(3);
  expect(logged.filter((line) => line.startsWith("rendering failed"))).toHaveLength(1);
  stop.abort();
  await running;
});

describe("with ACLs", () => {
  /** Returns a renderer whose token has these rules. The fabric has the key `app/workers` and the service `web`. */
  async function withRules(Rules: string, render: Render) {
    const { handle, http } = await startApi({ acl: "deny", heartbeatEveryMs: 20 });
    const clientOf = ({ SecretID }: { SecretID: string }) =>
      new ApiClient({ kind: "tcp", host: "127.0.0.1", port: http.port }, { token: SecretID });
    const admin = clientOf({ SecretID: await firstToken({ handle }) });
    await admin.kvPut("app/workers", "16");
    await admin.send("PUT", "/v1/agent/service/register", JSON.stringify({ Name: "web", Port: 80 }));
    const { ID } = await admin.json<{ ID: string }>("PUT", "/v1/acl/policy", { Name: "render", Rules });
    const token = await admin.json<{ SecretID: string }>("PUT", "/v1/acl/token", { Policies: [{ ID }] });
    const setRules = (text: string) =>
      admin.json("PUT", `/v1/acl/policy/${ID}`, { Name: "render", Rules: text });
    return { ...(await start(render, { client: clientOf(token) })), setRules };
  }
  const read = (resource: string, name: string) => `${resource} "${name}" { policy = "read" }\n`;
  const nodes = read("node_prefix", "");
  const workers: Render = ({ key }) => key("app/workers", "4");
  const count =
    (name: string): Render =>
    ({ service }) =>
      `${service(name, { allowNone: true }).length}`;
  const amongMany: Render = ({ service }) =>
    `${["web", ...Array.from({ length: 20 }, (_, n) => `job${n}`)].flatMap((name) => service(name, { allowNone: true })).length}`;

  test.each<[string, string, string, Render, string]>([
    ['"app/workers"', nodes, read("key", "app/workers"), workers, "16"],
    ['"app/"', nodes, read("key_prefix", "app/"), ({ keys }) => Object.values(keys("app/")).join(), "16"],
    ["service web", nodes, read("service", "web"), count("web"), "1"],
    ["service web", nodes + read("service_prefix", "job"), read("service", "web"), amongMany, "1"],
    ["the nodes", read("service", "web"), read("node", "n1"), count("web"), "1"],
    ["the nodes", read("service", "web"), nodes, (fabric) => `${fabric.nodes().length}`, "1"],
  ])("renders nothing without the right to read %s", async (what, rules, missing, render, text) => {
    const refused = await withRules(rules, render);
    await expect(refused.renderer.once(30_000)).rejects.toThrow(`${what}: the token lacks that right`);
    expect(refused.published).toEqual([]);
    const allowed = await withRules(rules + missing, render);
    await allowed.renderer.once(30_000);
    expect(allowed.published).toEqual([{ "": text }]);
  });

  test("continues when the token gets the right, and reports its loss", async () => {
    const { renderer, published, logged, setRules } = await withRules(nodes, workers);
    const refusals = () => logged.filter((line) => line.startsWith("cannot follow")).length;
    const stop = new AbortController();
    const running = renderer.run(stop.signal);
    await until(() => refusals() === 1);
    await setRules(read("key_prefix", "app/"));
    await until(() => published.length > 0);
    await setRules(nodes);
    await until(() => refusals() === 2);
    stop.abort();
    await running;
    expect(published).toEqual([{ "": "16" }]);
  });
});

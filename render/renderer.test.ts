/** The whole path from the HTTP API to files, without a load balancer. */
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../base/clock/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { startApi, until } from "../test/fixtures/api.ts";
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
  await until(() => logged.some((line) => line.startsWith("no healthy instance left")));
  expect(published.at(-1)?.[""]).toMatch(/^shop: 8[01]/);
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

/** A registration that a later step cannot take is refused whole, and never blocks the others of its node. */
import { expect, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { startApi } from "../../test/fixtures/api.ts";
import { AgentState } from "./agent-state.ts";
import { defaultAgentLimits } from "./definition.ts";

const nested = (depth: number) => `${"[".repeat(depth)}1${"]".repeat(depth)}`;
const tagsOf = (filler: string) => Array.from({ length: 256 }, (_, at) => `${at}`.padEnd(512, filler));
const checks = [{ probe: { kind: "ttl", ttlMs: 1000 } }] as const;
const { proxyDepthMax } = defaultAgentLimits;

test.each([
  ["a Proxy at the maximum depth", 200, `"Proxy":{"Config":{"a":${nested(proxyDepthMax - 2)}}}`],
  ["a Proxy one level deeper", 400, `"Proxy":{"Config":{"a":${nested(proxyDepthMax - 1)}}}`],
  ["a Proxy of 3,000 levels", 400, `"Proxy":{"Config":${nested(3000)}}`],
  ["another field of 100,000 levels", 400, `"Locality":${nested(100_000)}`],
  ["tags that grow sixfold in JSON", 400, `"Tags":${JSON.stringify(tagsOf("\u0001"))}`],
])("%s is answered with %i", async (_, status, field) => {
  const { client, registry } = await startApi();
  const own = await client.exchange("PUT", "/v1/agent/service/register", `{"Name":"web",${field}}`);
  const body = `{"Node":"ext","Address":"192.0.2.9","Service":{"Service":"web",${field}}}`;
  const external = await client.exchange("PUT", "/v1/catalog/register", body);
  expect([own.status, external.status]).toEqual([status, status]);
  expect(registry.status()).toMatchObject({ damaged: 0, services: status === 200 ? 2 : 0 });
});

test("large services that were accepted one by one can be synced together", async () => {
  const { state, writer, registry } = await startApi();
  for (let at = 0; at < 40; at++) await state.registerService({ name: `web${at}`, tags: tagsOf("x") });
  await writer.syncNode("n1", 1, state.snapshot());
  expect(registry.servicesOfNode("n1")).toHaveLength(40);
});

test("a node accepts no more than it can send, also after a restart", async () => {
  const options = { store: new MemoryStore(), node: "n1", limits: { registeredBytesMax: 200_000 } };
  const large = (name: string) => ({ name, tags: tagsOf("x") });
  await (await AgentState.open(options)).registerService(large("a"));
  const state = await AgentState.open(options);
  await expect(state.registerService(large("b"))).rejects.toThrow("registeredBytesMax");
  await state.registerService(large("a"));
  await state.deregisterService("a");
  await state.registerService(large("b"));
});

test("a registration that makes a listener fail is reverted", async () => {
  const state = await AgentState.open({ store: new MemoryStore(), node: "n1" });
  state.onChange(() => {
    if (state.service("odd")) throw new Error("cannot encode");
  });
  await expect(state.registerService({ name: "odd" })).rejects.toThrow("cannot encode");
  await state.registerService({ name: "web" });
  expect(state.services().map(({ id }) => id)).toEqual(["web"]);
});

test.each([
  ["deregistered", 0, (state: AgentState) => state.deregisterService("a/b")],
  ["registered again", 1, (state: AgentState) => state.registerService({ name: "a/b" })],
])(
  "a deep service in the journal is set aside with its checks until it is %s",
  async (_, entries, advice) => {
    const options = { store: new MemoryStore(), node: "n1" };
    const lenient = await AgentState.open({ ...options, limits: { proxyDepthMax: 1000 } });
    await lenient.registerService({ name: "a/b", proxy: { Config: JSON.parse(nested(500)) }, checks });
    const state = await AgentState.open(options);
    expect([state.services(), state.checks(), [...state.unusable.services]]).toEqual([[], [], ["a/b"]]);
    await advice(state);
    expect(state.unusable.services.size).toBe(0);
    expect((await options.store.range("")).items).toHaveLength(entries);
  },
);

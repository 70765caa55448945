/** Parallel requests at one server get exactly a quota, by every way that adds to it. */
import { expect, test, vi } from "vitest";
import { type QuotaName, quotaNames } from "../../../base/tenancy/index.ts";
import { handleRegistrations } from "../../../control/server/session/registrations.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { policy } from "../../../test/fixtures/declared-fabric.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";
import { PeerDirectory } from "../../peers/server/directory.ts";
import { serviceRecordOf } from "../../sets/declaration/registry-kinds.ts";
import type { Tenant } from "../shapes.ts";

const requests = 12;
const quota = 5;
const value = "x".repeat(1000);
const address = "10.60.0.9";
const advertised = { "heddle-virtual-advertise": "true" };

async function open() {
  const fabric = await tenantFabric();
  const { store, ask, call, root, physics } = fabric;
  // A store in memory would end each write before the next request begins.
  const txn = store.txn.bind(store);
  const writes = { running: 0, max: 0 };
  vi.spyOn(store, "txn").mockImplementation(async (request) => {
    writes.max = Math.max(writes.max, ++writes.running);
    await new Promise((resolve) => setTimeout(resolve, 3));
    writes.running--;
    return txn(request);
  });
  const send = async (method: string, target: string, body?: unknown) => {
    const { status, text } = await call(physics, method, `/v1/${target}`, body);
    if (status >= 300) expect(text).toMatch(/quota|at most/);
  };
  return {
    ...fabric,
    writes,
    send,
    declare: (n: number, members: object) =>
      send("POST", "heddle/apply", { declaration: { set: `physics-${n}`, ...members } }),
    setQuotas: (quotas: object) => ask(root, "PUT", "/v1/heddle/tenants/physics", { quotas }),
    used: async (name: QuotaName) =>
      ((await ask(root, "GET", "/v1/heddle/tenants/physics")) as Tenant).quotas[name].used,
  };
}

type Fabric = Awaited<ReturnType<typeof open>>;
type Way = (fabric: Fabric, n: number) => Promise<unknown>;

const key = (n: number) => `physics/${n + 10}`;
const instance = (n: number, Meta = {}) => ({ Service: `physics-${n}`, Address: address, Meta });
const registers =
  (meta = {}): Way =>
  ({ send }, n) =>
    send("PUT", "catalog/register", { Node: "n1", SkipNodeUpdate: true, Service: instance(n, meta) });
const declaresService =
  (meta = {}): Way =>
  ({ declare }, n) =>
    declare(n, { services: [{ name: `physics-${n}`, address, meta }] });
const syncs =
  (meta = {}): Way =>
  async ({ registry, writer }, n) => {
    const node = nodeRecord(`agent${n}`);
    await writer.upsertNode(node);
    const record = serviceRecordOf({
      name: `physics-${n}`,
      id: `physics-${n}`,
      node: node.name,
      address,
      meta,
    } as never);
    const set = { services: [JSON.stringify(record)], checks: [], removedServices: [], removedChecks: [] };
    const target = { registry, writer, node: node.name, epoch: node.fabric?.epoch ?? 0 };
    const answer = await handleRegistrations(target, { body: { case: "delta", value: set } } as never);
    expect(answer.error).toBe("");
  };
const ownPolicy = (n: number) => policy(`p${n}`, {}, { namespace: "physics" });

/** Peers need a gateway, so they have a test of their own, and so do tokens. Published ports are counted by their node. */
const ways: Record<Exclude<QuotaName, "peers" | "publishedPorts" | "tokens">, Record<string, Way>> = {
  keyBytes: {
    put: ({ send }, n) => send("PUT", `kv/${key(n)}`, value),
    "put by Heddle's API": ({ send }, n) => send("PUT", `heddle/kv/${key(n)}`, value),
    async lock({ send, ask, physics }, n) {
      const { ID } = await ask(physics, "PUT", "/v1/session/create", { Node: "n1", NodeChecks: [] });
      await send("PUT", `kv/${key(n)}?acquire=${ID}`, value);
    },
    transaction: ({ send }, n) =>
      send("PUT", "txn", [{ KV: { Verb: "set", Key: key(n), Value: btoa(value) } }]),
    set: ({ declare }, n) => declare(n, { keys: { [key(n)]: value } }),
  },
  sessions: { create: ({ send }) => send("PUT", "session/create", { Node: "n1", NodeChecks: [] }) },
  queries: {
    create: ({ send }, n) =>
      send("POST", "query", { Name: `physics-${n}`, Service: { Service: "physics-db" } }),
    set: ({ declare }, n) =>
      declare(n, { queries: [{ name: `physics-${n}`, service: { service: "physics-db" } }] }),
  },
  services: { catalog: registers(), set: declaresService(), agent: syncs() },
  publicAddresses: { catalog: registers(advertised), agent: syncs(advertised) },
  policies: {
    apply: ({ send }, n) => send("POST", "heddle/policies", [ownPolicy(n)]),
    set: ({ declare }, n) => declare(n, { policies: [ownPolicy(n)] }),
  },
  sets: { apply: ({ declare }, n) => declare(n, { keys: { [key(n)]: "" } }) },
};

const cases = Object.entries(ways).flatMap(([name, own]) => [
  ...Object.entries(own).map(([title, way]) => [name as QuotaName, title, [way]] as const),
  ...(Object.keys(own).length > 1
    ? [[name as QuotaName, "all ways at once", Object.values(own)] as const]
    : []),
]);

const inParallel = (work: (n: number) => Promise<unknown> | undefined, length = requests) =>
  Promise.all(Array.from({ length }, async (_, n) => work(n)));

test.each(cases)("the quota %s holds exactly for: %s", async (name, _, some) => {
  const fabric = await open();
  const size = name === "keyBytes" ? key(0).length + value.length + 32 : 1;
  await fabric.setQuotas({ [name]: quota * size });
  await inParallel((n) => some[n % some.length]?.(fabric, n));
  // No node announces an address here, so the overview counts none.
  const used = await fabric.used(name === "publicAddresses" ? "services" : name);
  expect(used).toBe(quota * size);
});

test("each quota has its ways here", () => {
  expect([...Object.keys(ways), "peers", "publishedPorts", "tokens"].sort()).toEqual(quotaNames.toSorted());
});

test("a peer and a set cannot take the last place together", async () => {
  const { setQuotas, send, writer } = await open();
  await setQuotas({ peers: 1 });
  const specs: unknown[] = [];
  vi.spyOn(PeerDirectory.prototype, "specs").mockImplementation(async () => specs as never);
  const add = vi.spyOn(PeerDirectory.prototype, "add");
  // Stands for an apply, whose peer is stored when its gateway has answered.
  const applied = writer.withinQuotas({ tenant: "physics", peers: 1 }, async () => {
    await new Promise((resolve) => setTimeout(resolve, 200));
    specs.push({ name: "physics-a", network: "physics" });
  });
  const publicKey = Buffer.alloc(32, 1).toString("base64");
  await Promise.all([
    applied,
    send("POST", "heddle/peers", { name: "physics-b", network: "physics", publicKey }),
  ]);
  expect(add).not.toHaveBeenCalled();
  vi.restoreAllMocks();
});

test("an instance gets exactly its number of checks", async () => {
  const fabric = await open();
  await registers()(fabric, 0);
  const Check = (n: number) => ({ CheckID: `physics-c${n}`, ServiceID: "physics-0" });
  await inParallel(
    (n) => fabric.send("PUT", "catalog/register", { Node: "n1", SkipNodeUpdate: true, Check: Check(n) }),
    40,
  );
  expect(fabric.registry.checksOfNode("n1", "physics-0")).toHaveLength(32);
});

test("writes overlap while the quota has room", async () => {
  const fabric = await open();
  await inParallel((n) => ways.keyBytes["transaction"]?.(fabric, n));
  expect(fabric.writes.max).toBe(requests);
});

test("at its quota, a tenant replaces its keys in parallel, and none is refused", async () => {
  const { setQuotas, ask, physics, used } = await open();
  const putAll = (text: string) => inParallel((n) => ask(physics, "PUT", `/v1/kv/${key(n)}`, text));
  await putAll("a");
  await setQuotas({ keyBytes: await used("keyBytes") });
  expect(await putAll("b")).toEqual(Array(requests).fill(true));
});

test("a transaction that writes a key twice cannot pass the quota of keys", async () => {
  const { setQuotas, call, ask, physics } = await open();
  const big = "x".repeat(1000);
  await setQuotas({ keyBytes: 1500 });
  await ask(physics, "PUT", "/v1/kv/physics/a", big);
  const set = (name: string, text: string) => ({
    KV: { Verb: "set", Key: `physics/${name}`, Value: btoa(text) },
  });
  const { text } = await call(physics, "PUT", "/v1/txn", [set("a", ""), set("a", big), set("b", big)]);
  expect(text).toContain("would exceed its quota");
});

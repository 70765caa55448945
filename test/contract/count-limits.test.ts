/** Each count limit admits exactly its maximum when the last places are requested concurrently. */
import { expect, test, vi } from "vitest";
import { parseFilter } from "../../api/consul/filter/parser.ts";
import { httpStatusOf } from "../../api/http/error-status.ts";
import { filterDepthMax } from "../../api/index.ts";
import { systemClock as clock } from "../../base/clock/index.ts";
import { BgpPeerStore, bgpLimits } from "../../bgp/index.ts";
import { trustLimits } from "../../control/index.ts";
import { JoinTokens } from "../../control/trust/join-tokens.ts";
import { RecordTable } from "../../features/docker/driver/journal.ts";
import { ipamLimits, PoolAuthority } from "../../ipam/index.ts";
import type { AttachRequest } from "../../plugins/endpoint/endpoint.ts";
import { AclWriter } from "../../registry/acl/acl-writer.ts";
import { encodeEvent } from "../../registry/codec.ts";
import { NetworkPolicyWriter, registryLimits } from "../../registry/index.ts";
import { eventKey } from "../../registry/keys.ts";
import { MemoryStore } from "../../store/index.ts";
import { startApi } from "../fixtures/api.ts";
import { endpointRig } from "../lab/endpoint-rig.ts";

type Create = (at: number) => Promise<unknown>;

const lastPlaces = 5;
const surplus = 20;
const timeout = 120_000;

async function refusals(count: number, create: Create): Promise<unknown[]> {
  const results = await Promise.allSettled(Array.from({ length: count }, async (_, at) => create(at)));
  return results.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
}

async function expectRoomFor(room: number, create: Create, statusOf = httpStatusOf): Promise<void> {
  for (let at = 0; at < room - lastPlaces; at++) await create(at);
  const errors = await refusals(lastPlaces + surplus, (at) => create(room + at));
  expect(errors.map(statusOf)).toEqual(Array.from({ length: surplus }, () => 429));
}

test("history rules; an existing rule can still be changed", async () => {
  const { writer } = await startApi();
  const put = (at: number) => writer.putHistoryRule({ prefix: `p${at}/`, versions: 1, ageMs: 1000 });
  await expectRoomFor(registryLimits.historyRulesMax, put);
  await put(0);
});

const Coord = { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Error: 1, Adjustment: 0, Height: 1 };

test.each([
  ["queriesMax", "POST", "/v1/query", () => ({ Service: { Service: "web" } })],
  [
    "segmentsPerNodeMax",
    "PUT",
    "/v1/coordinate/update",
    (at: number) => ({ Node: "n1", Segment: `s${at}`, Coord }),
  ],
  ["sessionsMax", "PUT", "/v1/session/create", () => ({})],
] as const)("%s", { timeout }, async (limit, method, target, bodyOf) => {
  const { handle } = await startApi();
  const create = async (at: number) => {
    const { status } = await handle({
      method,
      target,
      headers: {},
      body: Buffer.from(JSON.stringify(bodyOf(at))),
    });
    if (status !== 200) throw new Error(`${status}`);
  };
  await expectRoomFor(registryLimits[limit], create, (error) => Number((error as Error).message));
});

test("ACL policies", { timeout }, async () => {
  const { store, registry } = await startApi();
  const acl = new AclWriter({ store, registry, clock });
  await expectRoomFor(registryLimits.policiesMax - registry.acl.policies.size, (at) =>
    acl.policies.create({ id: `${at}`, name: `p${at}`, description: "", rules: "", datacenters: [] }),
  );
});

test("network policies", { timeout }, async () => {
  const { store, registry } = await startApi();
  const writer = new NetworkPolicyWriter({ store, registry, clock });
  const policy = (name: string) =>
    ({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name },
      spec: { podSelector: {} },
    }) as const;
  await writer.put(
    Array.from({ length: registryLimits.networkPoliciesMax - lastPlaces }, (_, at) => policy(`old${at}`)),
  );
  await expectRoomFor(lastPlaces, (at) => writer.put([policy(`new${at}`)]));
});

const network = (at: number) => ({ name: `n${at}`, pools: [{ cidr: `10.${at >> 8}.${at & 255}.0/24` }] });

test("networks", { timeout }, async () => {
  const pools = new PoolAuthority(new MemoryStore(), clock);
  await expectRoomFor(ipamLimits.networksMax, (at) => pools.createNetwork(network(at)));
});

test("concurrent creations of networks share transactions, and a refusal concerns only its own request", async () => {
  const store = new MemoryStore();
  const txn = vi.spyOn(store, "txn");
  const pools = new PoolAuthority(store, clock);
  const specs = [network(0), network(1), network(1), { ...network(1), name: "overlapping" }];
  const errors = await refusals(60, (at) => pools.createNetwork(specs[at] ?? network(at)));
  expect(errors).toMatchObject([{ code: "IPAM_NETWORK_EXISTS" }, { code: "IPAM_NETWORK_INVALID" }]);
  expect(new Set((await pools.networks()).map(({ createdAtMs }) => createdAtMs)).size).toBe(58);
  expect(txn.mock.calls.filter(([{ success }]) => success[0]?.op === "put")).toHaveLength(3);
});

test("BGP peers", { timeout }, async () => {
  const book = new BgpPeerStore(new MemoryStore());
  await expectRoomFor(bgpLimits.peersMax, (at) =>
    book.add({ name: `p${at}`, address: `10.${at >> 8}.${at & 255}.1` }),
  );
});

test("join tokens", async () => {
  const tokens = new JoinTokens(new MemoryStore(), clock, { ...trustLimits, tokensMax: 10 });
  await expectRoomFor(10, () => tokens.create({}, "fingerprint"));
});

const event = { name: "deploy", payload: "", nodeFilter: "", serviceFilter: "", tagFilter: "" };

test("a burst of user events leaves the maximum", async () => {
  const { writer, registry } = await startApi();
  expect(await refusals(600, () => writer.fireEvent(event))).toEqual([]);
  expect(registry.events()).toHaveLength(registryLimits.eventsMax);
});

test("a store with far too many user events accepts new ones and returns to the maximum", async () => {
  const { writer, registry, store } = await startApi();
  for (let at = 0; at < 600; at++)
    await store.txn({
      success: [{ op: "put", key: eventKey(`${at}`), value: encodeEvent({ ...event, id: `${at}` }) }],
    });
  await registry.barrier();
  for (let at = 0; at < 10; at++) await writer.fireEvent(event);
  expect(registry.events()).toHaveLength(registryLimits.eventsMax);
});

test("records of Docker", async () => {
  const table = new RecordTable(new MemoryStore(), "pool", 3);
  expect(await refusals(4, (at) => table.put({ id: `${at}` }))).toMatchObject([{ code: "DOCKER_LIMIT" }]);
});

function attachRequest(at: number, form: AttachRequest["form"]): AttachRequest {
  const origin = { plugin: "cni", name: "default" } as const;
  return { containerId: `c${at}`, ifname: "eth0", network: "default", origin, form, addresses: [] };
}

test("endpoints", async () => {
  const { endpoints } = await endpointRig({ limits: { endpointsMax: 3 } });
  const errors = await refusals(4, (at) => endpoints.attach(attachRequest(at, { kind: "addresses" })));
  expect(errors).toMatchObject([{ code: "ENDPOINT_LIMIT" }]);
});

test("one container per port of the host", async () => {
  const { endpoints, kernel } = await endpointRig({ netnsExists: () => true });
  const ports = [{ protocol: "tcp", hostPort: 8080, port: 80 }] as const;
  const errors = await refusals(2, (at) => {
    const netns = `/run/netns/web${at}`;
    kernel.addNetns(netns);
    return endpoints.attach(attachRequest(at, { kind: "interface", netns, ports }));
  });
  expect(errors).toMatchObject([{ code: "ENDPOINT_PORT_TAKEN" }]);
});

test.each([
  ["(", ")"],
  ["not ", ""],
])("levels of %j in a filter", (open, close) => {
  const nested = (depth: number) => () =>
    parseFilter(`${open.repeat(depth)}Port == 80${close.repeat(depth)}`);
  expect(nested(filterDepthMax)).not.toThrow();
  expect(nested(filterDepthMax + 1)).toThrow("nested deeper");
});

/** Links between datacenters in one process, with real TLS and gRPC on loopback. */
import { create } from "@bufbuild/protobuf";
import { describe, expect, test, vi } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { tenantsPrefix } from "../../base/tenancy/index.ts";
import { controlService } from "../../control/control-service.ts";
import type { LinkRecord } from "../../control/federation/federation-records.ts";
import { enrollLink } from "../../control/federation/importer/link-certificate.ts";
import { CertificateIssuer, linkLimits, stepOf } from "../../control/index.ts";
import { HttpRequestSchema } from "../../control/proto/gen/fabric_pb.ts";
import { createKeyPair } from "../../control/trust/authority.ts";
import { ask, askToEnroll, askToRenew } from "../../control/trust/certificate-calls.ts";
import { parseToken } from "../../control/trust/join-token.ts";
import { linkHolder } from "../../control/trust/link-holder.ts";
import { serverTls } from "../../control/trust/server-tls.ts";
import { failbackLimits } from "../../registry/index.ts";
import { parseRecord, putRecord, RunningTime } from "../../store/index.ts";
import { runFor } from "../fakes/running-time.ts";
import { firstToken } from "../fixtures/api.ts";
import { type DatacenterServer, TestDatacenter } from "./datacenter.ts";

const web = "/v1/health/service/web?dc=dc2";
const unreachable = { status: 500, text: "Remote DC has no server currently reachable" };
const hourMs = 3600_000;

async function link(from: DatacenterServer, to: DatacenterServer, name = "dc2", ...more: readonly string[]) {
  return from.linkStore.addLink({ name, servers: [to.address, ...more], token: await to.token() });
}

/** `there` exports `web`, but not `secret`. */
async function unlinked(spec?: Parameters<TestDatacenter["server"]>[0]) {
  const dc1 = new TestDatacenter();
  const dc2 = new TestDatacenter();
  const here = await dc1.server(spec);
  const there = await dc2.server();
  await there.register(
    "web",
    "10.2.0.1",
    {},
    { Check: { Name: "disk", Status: "passing", Output: "secret", Definition: { Body: "secret" } } },
  );
  await there.register("secret", "10.2.0.9", {}, { Node: "secret-node" });
  await there.linkStore.addExports(["Web"]);
  return { dc1, dc2, here, there };
}

async function linked(spec?: Parameters<typeof unlinked>[0]) {
  const pair = await unlinked(spec);
  await link(pair.here, pair.there);
  return pair;
}

async function addresses(server: DatacenterServer, target = `${web}&consistent`): Promise<string[]> {
  return (await server.http("GET", target))
    .json()
    .map(({ Service }: { Service: { Address: string } }) => Service.Address);
}

async function blocking(server: DatacenterServer): Promise<string> {
  return `${web}&index=${(await server.http("GET", web)).headers["X-Consul-Index"]}`;
}

/** Returns a link's key with a certificate that was issued some time ago. */
async function certificateFrom({ store }: TestDatacenter, server: DatacenterServer, agoMs: number) {
  const issuer = new CertificateIssuer({
    store,
    clock: { ...systemClock, wallMs: () => Date.now() - agoMs },
  });
  const { id: tokenId, secret } = parseToken(await server.token());
  const { key, request } = await createKeyPair();
  return { key, ...(await issuer.enroll({ tokenId, secret, request, node: linkHolder("reader") })) };
}

function becomes(server: DatacenterServer, state: string) {
  return vi.waitFor(() => expect(server.federation.find("dc2")?.status()).toMatchObject({ state }));
}

describe("the servers of a link", () => {
  /** Lists servers at these addresses in the datacenter's store. */
  async function list({ store }: TestDatacenter, ...addresses: readonly string[]) {
    const records = addresses.map((advertised, at) => {
      const id = `00000000-0000-4000-8000-00000000000${at}`;
      const rest = { address: "127.0.0.1", port: 1, datacenter: "dc1", version: "test", startedAtMs: 0 };
      return putRecord(`servers/${id}`, { id, name: `s${at}`, advertised, ...rest });
    });
    await store.txn({ success: records });
  }
  const status = (server: DatacenterServer) => server.federation.find("dc2")?.status();

  test("are learned, and serve a new server when the named one is gone", async () => {
    const { dc1, dc2, here, there } = await linked();
    const second = await dc2.server();
    await list(dc2, there.address, second.address);
    await vi.waitFor(() => expect(status(here)).toMatchObject({ learnedServers: [second.address] }));
    await vi.waitFor(async () =>
      expect((await dc1.store.range("federation/links/")).items.map(parseRecord)).toMatchObject([
        { learned: [{}, {}] },
      ]),
    );
    await there.close();
    await second.register("web", "10.2.0.2", {}, { Node: "second" });
    for (const server of [here, await dc1.server()])
      await vi.waitFor(async () => expect(await addresses(server)).toContain("10.2.0.2"));
  });

  test("are named while the link reaches only one of them", async () => {
    const { dc2, here, there } = await linked();
    const second = await dc2.server();
    await second.close();
    await list(dc2, there.address, second.address);
    await vi.waitFor(() =>
      expect(status(here)?.unreachedServers).toEqual([expect.stringContaining(second.address)]),
    );
    await dc2.server({ listen: second.address });
    await vi.waitFor(() => expect(status(here)).not.toHaveProperty("unreachedServers"));
  });
});

describe("reads over a link", () => {
  test("return exported services under the link's name, by dc and by peer", async () => {
    const { here } = await linked();
    expect((await here.http("GET", web)).json()).toMatchObject([
      { Node: { Datacenter: "dc2" }, Checks: [{ Name: "disk" }] },
    ]);
    expect((await here.http("GET", "/v1/catalog/services?peer=dc2")).json()).toEqual({ web: [] });
    expect((await here.http("GET", "/v1/catalog/datacenters")).json()).toEqual(["dc1", "dc2"]);
    expect(await addresses(here, `${web}&tag=none`)).toEqual([]);
    expect(await addresses(here, "/v1/health/service/web?dc=dc1")).toEqual([]);
  });

  test("show nothing but exports, and refuse writes", async () => {
    const { here } = await linked();
    for (const path of ["catalog/nodes", "catalog/service/secret", "health/state/any", "catalog/node/n"])
      expect(await here.http("GET", `/v1/${path}?dc=dc2`)).toMatchObject({
        status: 200,
        text: expect.not.stringContaining("secret"),
      });
    for (const request of ["GET kv/a", "PUT kv/a", "PUT catalog/register", "POST query", "GET snapshot"]) {
      const [method = "", path] = request.split(" ");
      expect((await here.http(method, `/v1/${path}?dc=dc2`)).status, request).toBe(403);
    }
    for (const query of ["dc=dc9", "peer=dc9"])
      expect(await here.http("GET", `/v1/catalog/nodes?${query}`)).toMatchObject({
        status: 500,
        text: "No path to datacenter",
      });
  });

  test("follow changes of the exports", async () => {
    const { here, there } = await linked();
    const list = async (what: string) =>
      (await here.http("GET", `/v1/catalog/${what}?dc=dc2&consistent`)).json();
    await there.linkStore.addExports(["*"]);
    expect(await list("services")).toEqual({ secret: [], web: [] });
    await there.linkStore.removeExports(["*", "web"]);
    expect([await list("services"), await list("nodes")]).toEqual([{}, []]);
  });

  test("get the service of a tenant only by its name, also if the tenant is newer than the export", async () => {
    const { dc2, here, there } = await linked();
    const list = async () =>
      Object.keys((await here.http("GET", "/v1/catalog/services?dc=dc2&consistent")).json());
    await there.register("lab-db", "10.2.0.5");
    await there.linkStore.addExports(["*"]);
    expect(await list()).toContain("lab-db");
    await dc2.store.txn({ success: [putRecord(`${tenantsPrefix}lab`, {})] });
    await expect.poll(list).toEqual(["secret", "web"]);
    expect(there.linkStore.exports()).toContainEqual({ service: "*", instances: 2 });
    await there.linkStore.addExports(["lab-db"]);
    expect(await list()).toContain("lab-db");
  });

  test("apply the caller's rights in this datacenter", async () => {
    const { here } = await linked({ acl: "deny" });
    const SecretID = await firstToken(here);
    await here.http("POST", `/v1/query?token=${SecretID}`, {
      Name: "q",
      Service: { Service: "web", Failover: { NearestN: 1 } },
    });
    expect(await addresses(here)).toEqual([]);
    expect(await addresses(here, `${web}&token=${SecretID}`)).toEqual(["10.2.0.1"]);
    expect((await here.http("GET", "/v1/query/q/execute")).json().Nodes).toEqual([]);
    expect((await here.http("GET", `/v1/query/q/execute?token=${SecretID}`)).json().Nodes).toHaveLength(1);
    expect((await here.http("POST", "/v1/heddle/exports", { services: ["*"] })).status).toBe(403);
  });

  test("block until a change, with an index that is valid at another server", async () => {
    const { dc1, here, there } = await linked();
    const waiting = addresses(here, await blocking(here));
    await there.register("web", "10.2.0.2");
    expect(await waiting).toEqual(["10.2.0.1", "10.2.0.2"]);
    const target = await blocking(here);
    await there.deregister("10.2.0.1");
    expect(await addresses(here, target)).toEqual(["10.2.0.2"]);
    await there.deregister("10.2.0.2");
    const second = await dc1.server();
    await becomes(second, "connected");
    expect(await addresses(second, target)).toEqual([]);
  });

  test("leave an instance out while a local pool contains its address", async () => {
    const { dc1, here } = await linked();
    const waiting = addresses(here, await blocking(here));
    dc1.pools.push(parseCidr("10.2.0.0/16"));
    expect(await waiting).toEqual([]);
    expect((await here.linkStore.links())[0]?.leftOut).toEqual([
      "web (10.2.0.1 on n): 10.2.0.1 is in the local pool 10.2.0.0/16",
    ]);
    const target = await blocking(here);
    dc1.pools.pop();
    expect(await addresses(here, target)).toEqual(["10.2.0.1"]);
  });
});

describe("a broken link", () => {
  test("ends waits, answers with its age for a limited time, and recovers", async () => {
    const { dc1, dc2, here, there } = await linked();
    const waiting = here.http("GET", await blocking(here));
    await there.close();
    expect(await waiting).toMatchObject(unreachable);
    dc1.ahead.monotonicMs = 10_000;
    const { status, headers } = await here.http("GET", web);
    expect([status, headers["X-Consul-KnownLeader"]]).toEqual([200, "false"]);
    expect(Number(headers["X-Consul-LastContact"])).toBeGreaterThanOrEqual(10_000);
    for (const target of [`${web}&consistent`, `${web}&max_stale=5s`, await blocking(here)])
      expect(await here.http("GET", target)).toMatchObject(unreachable);
    dc1.ahead.monotonicMs = linkLimits.linkKeepMs;
    await becomes(here, "unreachable");
    expect(await here.http("GET", web)).toMatchObject(unreachable);
    await (await dc2.server({ listen: there.address })).register("web", "10.2.0.2");
    await becomes(here, "connected");
    expect(await addresses(here)).toEqual(["10.2.0.1", "10.2.0.2"]);
  });

  test("moves to another server without ending a wait", async () => {
    const { dc2, here, there } = await unlinked();
    const second = await dc2.server();
    await link(here, there, "dc2", second.address);
    const waiting = addresses(here, await blocking(here));
    await there.close();
    await second.register("web", "10.2.0.2");
    expect(await waiting).toHaveLength(2);
  });

  test("reports exports above the size limit, and recovers when they shrink", async () => {
    const { here, there } = await unlinked({ limits: { linkCopyBytesMax: 300 } });
    expect(await link(here, there)).toMatchObject({
      state: "unreachable",
      error: expect.stringContaining("exceed 300 bytes"),
    });
    await there.linkStore.removeExports(["web"]);
    await becomes(here, "connected");
  });
});

describe("a link's certificate", () => {
  test("reaches no service of nodes, and tokens of nodes and links are not interchangeable", async () => {
    const { there } = await unlinked();
    const { address } = there;
    const record = await enrollLink([address], await there.token());
    const tls = serverTls(record.authority, record);
    const unimplemented = { details: { grpcStatus: 12 } };
    const { request } = await createKeyPair();
    await expect(
      ask(address, tls, controlService.http, create(HttpRequestSchema), "read"),
    ).rejects.toMatchObject(unimplemented);
    await expect(askToRenew(address, tls, { node: "", request })).rejects.toMatchObject(unimplemented);
    const { id: tokenId, secret } = parseToken(await there.token());
    const asNode = { node: "reader", tokenId, secret, request };
    await expect(askToEnroll(address, serverTls(record.authority), asNode)).rejects.toMatchObject({
      code: "CONTROL_TOKEN_REFUSED",
    });
    const { text } = await there.issuer.createToken({});
    await expect(enrollLink([address], text)).rejects.toMatchObject({ code: "CONTROL_LINK_REFUSED" });
  });

  test("can be revoked, which ends all answers until a new token is used", async () => {
    const { here, there } = await linked();
    await there.linkStore.revoke("reader");
    await becomes(here, "refused");
    expect(await here.http("GET", web)).toMatchObject(unreachable);
    expect(await there.linkStore.admitted()).toMatchObject([{ name: "reader", revoked: true }]);
    await here.linkStore.removeLink("dc2");
    expect(await link(here, there)).toMatchObject({ state: "connected" });
  });

  test.each([
    ["old", 20],
    ["expired", 72],
  ])("is renewed and stored when it is %s, by two servers at once", async (_, hours) => {
    const { dc1, dc2, here, there } = await unlinked();
    const second = await dc1.server();
    const record = { servers: [there.address], ...(await certificateFrom(dc2, there, hours * hourMs)) };
    const key = "federation/links/dc2";
    await dc1.store.txn({ success: [{ op: "put", key, value: Buffer.from(JSON.stringify(record)) }] });
    for (const server of [here, second]) {
      await becomes(server, "connected");
      await vi.waitFor(() =>
        expect(server.federation.find("dc2")?.certificate.life.toMs).toBeGreaterThan(
          Date.now() + 23 * hourMs,
        ),
      );
    }
    await vi.waitUntil(async () =>
      (await dc1.store.range(key)).items.some((item) => parseRecord<LinkRecord>(item).chain !== record.chain),
    );
  });

  test("follows a rotation of the other authority", async () => {
    const { dc1, there } = await linked();
    const { authorities } = there.issuer;
    await authorities.rotate();
    await vi.waitFor(async () => {
      await authorities.advance();
      expect(stepOf(await authorities.state())).toBe("steady");
    });
    await becomes(await dc1.server(), "connected");
  });
});

test("addLink() refuses bad input without using the token", async () => {
  const { here, there } = await unlinked();
  const spec = { name: "dc2", servers: [there.address], token: await there.token() };
  const refusal = async (change: object) =>
    (await here.http("POST", "/v1/heddle/links", { ...spec, ...change })).json().code;
  for (const change of [{ name: "dc1" }, { name: "a.b" }, { name: "service" }, { servers: ["no port"] }])
    expect(await refusal(change)).toBe("CONTROL_LINK_INVALID");
  expect(await refusal({ token: "x" })).toBe("CONTROL_TOKEN_INVALID");
  expect(await refusal({ servers: [here.address] })).toBe("CONTROL_LINK_REFUSED");
  expect(await refusal({})).toBeUndefined();
  expect(await refusal({})).toBe("CONTROL_LINK_EXISTS");
  expect(await refusal({ name: "again" })).toBe("CONTROL_LINK_REFUSED");
  await there.close();
  expect(await refusal({ name: "again" })).toBe("CONTROL_LINK_UNREACHABLE");
});

describe("failover", () => {
  test.each([
    [{ NearestN: 1 }, "dc2", 1, ["10.2.0.1"]],
    [{ Datacenters: ["dc9", "dc2"] }, "dc2", 1, ["10.2.0.1"]],
    [
      { Targets: [{ Peer: "dc2", Tags: ["v2"] }, { Peer: "dc9" }, { Datacenter: "dc2" }] },
      "dc2",
      3,
      ["10.2.0.1"],
    ],
    [{ Targets: [{ Datacenter: "dc2", Service: "secret" }] }, "dc1", 1, []],
    [{ Targets: [{ Service: "standby" }] }, "dc1", 1, ["10.1.0.5"]],
  ])("of a prepared query with %j", async (Failover, Datacenter, Failovers, found) => {
    const { here } = await linked();
    await here.register("standby", "10.1.0.5");
    await here.http("POST", "/v1/query", { Name: "q", Service: { Service: "web", Failover } });
    const Nodes = found.map((Address) => ({ Service: { Address } }));
    expect((await here.http("GET", "/v1/query/q/execute")).json()).toMatchObject({
      Datacenter,
      Failovers,
      Nodes,
    });
  });

  test("of a prepared query ends after the delay", async () => {
    const { dc1, here } = await linked();
    await here.http("POST", "/v1/query", {
      Name: "q",
      Service: { Service: "web", Failover: { NearestN: 1 } },
    });
    const place = async () => (await here.http("GET", "/v1/query/q/execute")).json().Datacenter;
    expect(await place()).toBe("dc2");
    await here.register("web", "10.1.0.1");
    expect(await place()).toBe("dc2");
    dc1.ahead.monotonicMs = failbackLimits.failbackMs;
    expect(await place()).toBe("dc1");
  });

  test("policies outlive their instances for a limited time", async () => {
    const { dc1, here } = await linked();
    const stored = async () =>
      (await dc1.store.range("federation/failover/")).items.map((item) => parseRecord(item));
    await here.register("web", "10.1.0.1", { Meta: { "heddle-failover": "dc2,typo" } });
    await vi.waitFor(() => expect(here.federation.skippedTargets()).toEqual(["web: typo"]));
    await here.deregister("10.1.0.1");
    await vi.waitFor(async () =>
      expect(await stored()).toEqual([{ policy: "dc2,typo", goneAtMs: expect.any(Number) }]),
    );
    dc1.ahead.wallMs = linkLimits.failoverRememberMs;
    const reads = vi.spyOn(RunningTime.prototype, "hasLasted");
    await vi.waitFor(() => expect(reads.mock.calls.length).toBeGreaterThan(1));
    reads.mockRestore();
    expect(await stored(), "the wall clock alone").toHaveLength(1);
    await runFor(dc1.store, linkLimits.failoverRememberMs);
    await vi.waitFor(async () => expect(await stored()).toEqual([]));
  });
});

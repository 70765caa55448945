/** What a server gives to the node of a tenant, and takes from it, over real connections. */

import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseCidr, parseIp, parseMac } from "../../../base/addr/index.ts";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { tenantLabel, tenantsPrefix } from "../../../base/tenancy/index.ts";
import { guardedPools } from "../../../daemon/server/tenant-pools.ts";
import { containerNameKind as kind, peerGroupService } from "../../../registry/index.ts";
import { putRecord } from "../../../store/index.ts";
import { check, service, TestFabric } from "../../../test/control/fabric.ts";
import { deadlineMs } from "../../../test/deadline.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import {
  AgentTrust,
  askOtherNode,
  CertificateIssuer,
  type ControlClientOptions,
  controlBlockSource,
} from "../../index.ts";
import type { ServiceViewItem } from "../../view-items.ts";

const members = peerGroupService("00000000000000aa");

const at = (address: string) => ({ address: parseIp(address), underlay: [parseIp(address)] });

async function open() {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const { store, pools } = fabric;
  const put = (key: string, value: object) => store.txn({ success: [putRecord(key, value)] });
  for (const [index, name] of ["physics", "genomics", "office"].entries()) {
    const labels = name === "office" ? {} : { [tenantLabel]: name };
    if (name !== "office") await put(tenantsPrefix + name, { quotas: { peers: 7 } });
    await pools.createNetwork({ name, labels, pools: [{ cidr: parseCidr(`10.${index + 1}.0.0/16`) }] });
  }
  const trust = new CertificateIssuer({ store, clock });
  const server = await fabric.server({ trust, pools: guardedPools(pools) });
  const servers = [server.address];
  async function node(
    name: string,
    tenant?: string,
    { address, zone, ...options }: Partial<ControlClientOptions> & { address?: string; zone?: string } = {},
  ) {
    const { text: token } = await trust.createToken(tenant ? { tenant } : {});
    const own = await AgentTrust.open({
      node: name,
      directory: join(testDirectory(), name),
      servers,
      clock,
      token,
    });
    onTestFinished(() => own.close());
    const { client } = fabric.agent(servers, {
      trust: own,
      node: {
        ...fabric.identity(name),
        ...at(address ?? (tenant ? "192.0.2.11" : "192.0.2.12")),
        ...(zone && { zone }),
        vtepMac: parseMac(`02:00:00:00:01:0${tenant ? 1 : 2}`),
      },
      ...options,
    });
    await vi.waitFor(() => expect(client.state.connected || client.state.error).toBeTruthy(), 20_000);
    const view = async (view: string) => {
      const handle = client.subscribe(view);
      await handle.whenReady();
      return handle;
    };
    return { client, view, keys: async (name: string) => [...(await view(name)).items.keys()] };
  }
  return { ...server, put, node, servers };
}

test("the node of a tenant gets addresses only in that tenant's networks", async () => {
  const { client, view } = await (await open()).node("p1", "physics");
  const source = controlBlockSource(client, await view("fabric"));
  const claim = (network: string, pool: string) =>
    source.claimBlock({ network, pool: parseCidr(pool), held: [] });
  await expect(claim("physics", "10.1.0.0/16")).resolves.toMatchObject({ node: "p1" });
  const refusal = "node p1 belongs to tenant physics, and the network does not";
  await expect(claim("office", "10.3.0.0/16")).rejects.toThrow(refusal);
  const owner = { containerId: "c", ifname: "eth0" };
  await expect(source.claimStatic({ network: "genomics", ip: parseIp("10.2.0.9"), owner })).rejects.toThrow(
    refusal,
  );
});

test("the servers take only its tenant's records, and a refused one blocks no other", async () => {
  const { node, registry } = await open();
  const own = [
    service("p1", "physics-db", { address: "10.1.0.2" }),
    service("p1", "db.physics.docker", { kind, address: "10.1.0.2" }),
    service("p1", "member", { kind, name: members, address: "10.1.0.2" }),
    service("p1", "addresses.released", { kind }),
  ];
  const others = [
    service("p1", "db"),
    service("p1", "genomics-db"),
    service("p1", "web", { kind, address: "10.1.0.2" }),
    service("p1", "db.genomics.docker", { kind, address: "10.1.0.2" }),
    service("p1", "far.physics.docker", { kind, address: "10.2.0.2" }),
    service("p1", "stranger", { kind, name: members, address: "10.3.0.2" }),
    service("p1", "host", { kind, name: members }),
  ];
  const checks = ["physics-db", "genomics-db"].map((id) =>
    check("p1", id, { serviceId: id, serviceName: id }),
  );
  const registrations = {
    registrations: () => ({ services: [...own, ...others], checks }),
    onChange: () => () => {},
  };
  await (await node("p1", "physics", { registrations })).client.flushRegistrations();
  const stored = [...own, ...others].filter(({ id }) => registry.serviceOfNode("p1", id));
  expect(stored).toEqual(own);
  expect(checks.filter(({ id }) => registry.checkOfNode("p1", id))).toEqual(checks.slice(0, 1));
});

test("its views have nothing of another tenant, and follow changes", async () => {
  const { node, writer, put } = await open();
  await writer.upsertNode(nodeRecord("n1"));
  const register = (id: string, address: string, more = {}) =>
    writer.registerService(service("n1", id, { address, ...more }));
  await register("genomics-db", "10.2.0.2");
  await register("db.genomics.docker", "10.2.0.2", { kind, tags: ["primary"] });
  await register("theirs", "10.2.0.2", { kind, name: members });
  await register("ours", "10.1.0.2", { kind, name: members });
  await register("chemistry-db", "192.0.2.9");
  const hidden = ["network-policies/genomics/db", "bgp/peers/tor", "service-addresses/public/192.0.2.80"];
  for (const key of [...hidden, "network-policies/physics/db"]) await put(key, { owner: "service/web" });
  const p1 = await node("p1", "physics");
  const n2 = await node("n2");
  for (const view of [
    "service/genomics-db",
    "service/GENOMICS-db",
    "service/db.genomics.docker",
    "reverse/10.2.0.2",
  ]) {
    expect(await p1.keys(view), view).toEqual([]);
    expect(await n2.keys(view), view).not.toEqual([]);
  }
  expect(await p1.keys(`service/${members}`)).toEqual(["n1/ours"]);
  const seen = await p1.keys("fabric");
  expect((await n2.keys("fabric")).filter((key) => !seen.includes(key)).toSorted()).toEqual(
    hidden.toSorted(),
  );

  const own = await p1.view("service/physics-db");
  const adopted = await p1.view("service/chemistry-db");
  expect([own.items.size, adopted.items.size]).toEqual([0, 1]);
  await register("physics-db", "10.1.0.2");
  await put(`${tenantsPrefix}chemistry`, {});
  await expect.poll(() => [own.items.size, adopted.items.size]).toEqual([1, 0]);
});

test("it gets only the tags and metadata of the operator's instances that DNS needs", async () => {
  const { node, writer } = await open();
  await writer.upsertNode(nodeRecord("n1"));
  const whole = { tags: ["v1.2", "users=admin:hash"], meta: { hook: "secret", "heddle-subset": "2" } };
  await writer.registerService(service("n1", "web", { address: "10.3.0.2", ...whole }));
  await writer.registerService(service("n1", "physics-web", { address: "10.1.0.2", ...whole }));
  const p1 = await node("p1", "physics");
  const n2 = await node("n2");
  const seen = async (by: typeof p1, name: string) => {
    const [item] = (await by.view(`service/${name}`)).items.values();
    const { tags, meta } = (item as ServiceViewItem).service;
    return { tags, meta };
  };
  expect(await seen(p1, "web")).toEqual({ tags: ["v1.2"], meta: { "heddle-subset": "2" } });
  expect([await seen(p1, "physics-web"), await seen(n2, "web")]).toEqual([whole, whole]);
});

test("it asks only the machines of its tenant, and gets no report on public addresses", async () => {
  const { node, server } = await open();
  const answers = { onQuestion: async () => "here" };
  const { client } = await node("p1", "physics");
  await node("p2", "physics", answers);
  await node("n1", undefined, answers);
  const ask = (target: string) => askOtherNode(client, { target, json: "" });
  await expect(ask("p2")).resolves.toBe("here");
  await expect(ask("n1")).rejects.toThrow("asks only that tenant's machines");
  server.report(JSON.stringify({ servers: [], publicAddresses: { summary: "genomics-web" } }));
  await expect.poll(() => client.state.serverReport).toBe('{"servers":[]}');
});

test("it cannot join with the VXLAN MAC address of another owner's node", async () => {
  const { node } = await open();
  await node("p1", "physics");
  const { client } = await node("g1", "genomics", { address: "192.0.2.13" });
  expect(client.state.error?.message).toContain("another owner has its VXLAN MAC address");
});

test("it cannot report the address of another owner's node, until that node is forgotten", async () => {
  const { node, writer } = await open();
  const gone = await node("n1");
  const { client } = await node("p1", "physics", { address: "192.0.2.12" });
  expect(client.state.error?.message).toMatch(/another owner has its address 192.0.2.12.*another site$/);
  await gone.client.close();
  await vi.waitFor(() => expect(client.state.error?.message).toContain("heddle node forget n1"), deadlineMs);
  await writer.removeNode("n1");
  await vi.waitFor(() => expect(client.state.connected).toBe(true), deadlineMs);
});

test("it may have the private address of a node at another site", async () => {
  const { node } = await open();
  await node("s1", undefined, { address: "203.0.113.10" });
  await node("n1", undefined, { address: "172.31.0.10", zone: "home" });
  const isAdmitted = async (name: string, zone: string) =>
    (await node(name, "physics", { address: "172.31.0.10", zone })).client.state.connected;
  expect([await isAdmitted("p1", "home"), await isAdmitted("p2", "default")]).toEqual([false, false]);
  expect(await isAdmitted("p3", "cloud")).toBe(true);
});

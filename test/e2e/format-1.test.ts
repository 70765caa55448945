/**
 * A data directory that an earlier release wrote opens without data loss; see `test/fixtures/format-1.ts`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ApiClient } from "../../api/index.ts";
import { http, OneNode } from "../conformance/one-node.ts";
import { copyFormat1, format1 } from "../fixtures/format-1.ts";
import { Container } from "../lab/container.ts";

const api = new ApiClient({ kind: "tcp", ...http }, { token: format1.managementToken });
const directory = mkdtempSync(join(tmpdir(), "heddle-format-1-"));
/** Still runs, as containers do during an upgrade; without it the agent would release its addresses. */
const container = new Container(format1.containerId);
let node: OneNode;

beforeAll(async () => {
  copyFormat1(directory);
  node = await OneNode.start("--data-dir", directory, ...format1.options);
});
afterAll(async () => {
  await node?.dispose();
  await container.dispose();
  rmSync(directory, { recursive: true, force: true });
});

function get<T>(path: string): Promise<T> {
  return api.json<T>("GET", path);
}

describe("a data directory of format 1", () => {
  it("still has its keys with their flags, and its empty values", async () => {
    const keys = await get<{ Key: string; Value: string | null; Flags: number }[]>("/v1/kv/shop/?recurse");
    const values = keys.map(({ Key, Value, Flags }) => [Key, Value && atob(Value), Flags]);
    expect(values).toEqual([
      ["shop/colour", "green", 7],
      ["shop/empty", null, 0],
      ["shop/lock", "held", 0],
    ]);
  });

  it("still has its session, which holds the lock", async () => {
    const [session] = await get<{ Name: string; TTL: string }[]>(`/v1/session/info/${format1.session}`);
    expect(session).toMatchObject({ Name: "migration", TTL: "86400s" });
    const [lock] = await get<{ Session?: string }[]>("/v1/kv/shop/lock");
    expect(lock?.Session).toBe(format1.session);
  });

  it("still has its services, of this node and of others", async () => {
    const [ipv4] = format1.addresses;
    const [web] = await get<{ Service: object }[]>("/v1/health/service/web?passing");
    expect(web?.Service).toMatchObject({ ID: "web-1", Address: ipv4, Tags: ["v1"], Meta: { team: "shop" } });
    const [print] = await get<object[]>("/v1/catalog/service/print");
    expect(print).toMatchObject({ Node: "printer", Address: "192.0.2.9", ServicePort: 9100 });
    const { Nodes } = await get<{ Nodes: object[] }>("/v1/query/near-web/execute");
    expect(Nodes).toHaveLength(1);
  });

  it("still has its networks and the addresses of its container", async () => {
    expect((await api.networks()).map(({ name }) => name)).toEqual(["default", "shop"]);
    const leases = await api.leases();
    expect(leases.map(({ ip }) => ip).toSorted()).toEqual([...format1.addresses].toSorted());
    expect(leases[0]).toMatchObject({ network: "shop", owner: { containerId: format1.containerId } });
  });

  it("still knows its tokens and what they may do", async () => {
    const shop = new ApiClient({ kind: "tcp", ...http }, { token: format1.shopToken });
    await shop.send("PUT", "/v1/kv/shop/written-later", "1");
    const self = await shop.json<{ Policies: { Name: string }[] }>("GET", "/v1/acl/token/self");
    expect(self.Policies.map(({ Name }) => Name)).toEqual(["shop"]);
  });
});

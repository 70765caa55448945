/** Data that earlier releases wrote opens without loss; see `test/fixtures/format-*.ts`. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ApiClient } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { stopEtcd } from "../../daemon/server/replication/member/member-host.ts";
import { ipamKeys } from "../../ipam/index.ts";
import { networkPoliciesPrefix } from "../../registry/index.ts";
import { openStore } from "../../store/index.ts";
import { dns, http, OneNode } from "../conformance/one-node.ts";
import { copyFormat1, format1 } from "../fixtures/format-1.ts";
import { copyFormat2, format2 } from "../fixtures/format-2.ts";
import { copyFormat3, format3 } from "../fixtures/format-3.ts";
import { run } from "../lab/command.ts";
import { Container } from "../lab/container.ts";
import { heddleCommand } from "../lab/heddle.ts";

type Format = typeof format1 | typeof format2 | typeof format3;

let api: ApiClient;

/** Runs a node on the directory that `fill` writes, during the tests of the enclosing block. */
function openNode(format: Format, fill: (directory: string) => void): void {
  let directory: string;
  /** Still runs, as containers do during an upgrade; without it the agent would release its addresses. */
  let container: Container;
  let node: OneNode;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "heddle-format-"));
    container = new Container(format.containerId);
    api = new ApiClient({ kind: "tcp", ...http }, { token: format.managementToken });
    fill(directory);
    node = await OneNode.start("--data-dir", directory, ...format.options);
  });
  afterAll(async () => {
    await node?.dispose();
    await stopEtcd(join(directory, "etcd"), systemClock);
    await container.dispose();
    rmSync(directory, { recursive: true, force: true });
  });
}

function get<T>(path: string): Promise<T> {
  return api.json<T>("GET", path);
}

describe("a data directory of format 1", () => {
  openNode(format1, copyFormat1);
  hasCommonContent(format1);
});

describe("a data directory of format 2", () => {
  openNode(format2, copyFormat2);
  hasCommonContent(format2);

  test("still has its role, its network policy and its service address", async () => {
    expect(await get("/v1/acl/roles")).toMatchObject([{ Name: "shopkeeper" }]);
    expect(await get("/v1/heddle/policies")).toMatchObject([{ metadata: { name: "closed" } }]);
    const dig = ["dig", "+short", `@${dns.host}`, "-p", `${dns.port}`, "web.virtual.consul"];
    await expect.poll(() => run(dig).trim()).toBe(format2.serviceAddress);
  });

  test("restores the snapshot of its user data", async () => {
    await api.send("DELETE", "/v1/kv/shop/colour");
    await api.send("PUT", "/v1/snapshot", readFileSync(format2.userSnapshot));
    expect(String(await api.kvGet("shop/colour"))).toBe("green");
  });
});

describe("a data directory of format 3", () => {
  openNode(format3, copyFormat3);
  hasCommonContent(format3);

  test("still has the indexes from before and after the move to etcd", async () => {
    expect(await get("/v1/kv/shop/colour")).toMatchObject([{ ModifyIndex: 9 }]);
    expect(await get("/v1/kv/after-the-move")).toMatchObject([{ ModifyIndex: 39 }]);
  });
});

test("a complete snapshot of format 2 restores into an empty store", async () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-format-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const url = `sqlite:${join(directory, "store.sqlite")}`;
  run(heddleCommand("snapshot", "restore", format2.wholeSnapshot, "--store", url));
  const store = await openStore(url, { clock: systemClock });
  const { items } = await store.range("", { keysOnly: true });
  await store.close();
  expect(items.map(({ key }) => key)).toEqual(
    expect.arrayContaining([`${ipamKeys.networks}shop`, `${networkPoliciesPrefix}shop/closed`]),
  );
});

function hasCommonContent(format: Format): void {
  test("still has its keys with their flags, and its empty values", async () => {
    const keys = await get<{ Key: string; Value: string | null; Flags: number }[]>("/v1/kv/shop/?recurse");
    const values = keys.map(({ Key, Value, Flags }) => [Key, Value && atob(Value), Flags]);
    expect(values).toEqual([
      ["shop/colour", "green", 7],
      ["shop/empty", null, 0],
      ["shop/lock", "held", 0],
    ]);
  });

  test("still has its session, which holds the lock", async () => {
    const [session] = await get<{ Name: string; TTL: string }[]>(`/v1/session/info/${format.session}`);
    expect(session).toMatchObject({ Name: "migration", TTL: "86400s" });
    const [lock] = await get<{ Session?: string }[]>("/v1/kv/shop/lock");
    expect(lock?.Session).toBe(format.session);
  });

  test("still has its services, of this node and of others", async () => {
    const [ipv4] = format.addresses;
    const [web] = await get<{ Service: object }[]>("/v1/health/service/web?passing");
    expect(web?.Service).toMatchObject({ ID: "web-1", Address: ipv4, Tags: ["v1"], Meta: { team: "shop" } });
    const [print] = await get<object[]>("/v1/catalog/service/print");
    expect(print).toMatchObject({ Node: "printer", Address: "192.0.2.9", ServicePort: 9100 });
    const { Nodes } = await get<{ Nodes: object[] }>("/v1/query/near-web/execute");
    expect(Nodes).toHaveLength(1);
  });

  test("still has its networks and the addresses of its container", async () => {
    expect((await api.networks()).map(({ name }) => name)).toEqual(["default", "shop"]);
    const leases = await api.leases();
    expect(leases.map(({ ip }) => ip).toSorted()).toEqual([...format.addresses].toSorted());
    expect(leases[0]).toMatchObject({ network: "shop", owner: { containerId: format.containerId } });
  });

  test("still knows its tokens and what they may do", async () => {
    const shop = new ApiClient({ kind: "tcp", ...http }, { token: format.shopToken });
    await shop.send("PUT", "/v1/kv/shop/written-later", "1");
    const self = await shop.json<{ Policies: { Name: string }[] }>("GET", "/v1/acl/token/self");
    expect(self.Policies.map(({ Name }) => Name)).toEqual(["shop"]);
  });
}

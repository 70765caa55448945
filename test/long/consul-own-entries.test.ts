/** A move from Consul into a fabric that has entries of its own, or tenants. Each test has a site of its own. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { ConsulSite } from "../lab/consul-site.ts";
import type { Host } from "../lab/host.ts";

let site: ConsulSite;
let s1: Host;

const heddle = (line: string) => s1.runAsync(s1.heddle(...line.split(" ")));
const refusalOf = async (line: string) => {
  const { status, stderr } = await heddle(line);
  return status === 0 ? undefined : stderr;
};

beforeEach(async () => {
  site = await ConsulSite.open({ hosts: ["s1"] });
  s1 = site.host("s1");
  await site.ask(s1, "PUT /v1/kv/physics/password", "of Consul");
  await site.startHeddle();
});
afterEach(() => site?.dispose());

test("a refused switch before the first import leaves the fabric's own keys and tokens protected", async () => {
  expect(await refusalOf("kv put own 1")).toBeUndefined();
  expect(
    await refusalOf("acl token create --description own --templated-policy builtin/dns"),
  ).toBeUndefined();
  expect(await refusalOf("consul switch")).toBeDefined();
  expect(await refusalOf("consul import")).toContain("would replace or delete 1 key of this fabric");
  await site.move("import --accept own-keys");
  expect(JSON.stringify(JSON.parse((await heddle("acl token ls --json")).stdout))).toContain('"own"');
});

test("a tenant prevents the import, and none is added until the finish", async () => {
  const file = join(s1.dataDir, "../teams.json");
  writeFileSync(file, JSON.stringify({ set: "teams", tenants: [{ name: "lab" }] }));
  const expectNoNewTenant = async () => {
    for (const line of ["tenant add lab", `apply ${file}`])
      expect(await refusalOf(line), line).toContain("heddle consul finish");
  };
  expect(await refusalOf("tenant add physics")).toBeUndefined();
  expect(await refusalOf("consul import")).toContain("the fabric has tenants");
  expect(await refusalOf("kv get physics/password")).toBeDefined();
  expect(await refusalOf("tenant rm physics --yes")).toBeUndefined();

  await site.move("import");
  await expectNoNewTenant();
  await site.move("switch");
  await expectNoNewTenant();

  await site.stopConsul();
  await waitFor("the finish", () => site.move("finish"));
  expect(await refusalOf("tenant add physics")).toContain("physics/password");
  expect(await refusalOf(`apply ${file}`)).toBeUndefined();
});

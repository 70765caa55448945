import { expect, onTestFinished, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { TenantView } from "../../../base/tenancy/index.ts";
import { db, fabric, forgedMark, guest, tcp, web } from "../../../test/fakes/flow-logs.ts";
import { flowLogLimits } from "./limits.ts";
import type { ReportedFlow } from "./questions.ts";
import { flowOfTenant } from "./tenant-flows.ts";

const tenant = "shop";
/** In the network of the tenant `bank`, on h2. */
const foreign = "10.2.2.2";

function tenants() {
  const opened = fabric();
  opened.h2.holders.set(foreign, { name: "vault-1", sinceMs: 0 });
  return opened;
}

test("a tenant sees its own flows, and another tenant's end as a bare address", async () => {
  const { h1, h2, flows } = tenants();
  h1.tracked.push(tcp(web, db));
  h2.tracked.push(tcp(foreign, "198.51.100.1"));
  h2.refuse(tcp(foreign, db, 81));
  const seen = await flows({ tenant });
  expect(seen.toSorted((a, b) => (a.port ?? 0) - (b.port ?? 0))).toMatchObject([
    { from: { container: "shop/web-1" }, to: { container: "db-1" } },
    { node: "h1", to: { container: "db-1" } },
  ]);
  expect(seen.find(({ port }) => port === 81)?.from).toEqual({ kind: "outside", address: foreign });
  expect(JSON.stringify(await flows())).toContain("vault-1");
});

test("another tenant learns nothing from filters, counts and labels", async () => {
  const { h1, ask } = tenants();
  h1.tracked.push(tcp(web, db), tcp(guest, db));
  h1.refuse(tcp(guest, db, 81));
  h1.refuse(tcp(foreign, db), forgedMark);
  const labels = { keys: [], mayRead: () => true };
  for (const filter of [{}, { to: "db-1" }, { network: "shop" }, { policy: "shop/db" }])
    expect(await ask({ tenant: "bank", filter, limit: 1, labels })).toMatchObject({
      flows: [],
      omitted: 0,
      refusals: [],
      containers: [],
    });
});

test("a tenant sees no flow from before its network was created", async () => {
  const { clock, h1, ask, network } = tenants();
  h1.refuse(tcp(web, db, 81));
  await clock.advance(60_000);
  expect((await ask({ tenant })).flows).toHaveLength(1);
  network("shop").createdAtMs = clock.wallMs();
  onTestFinished(() => void delete network("shop").createdAtMs);
  await clock.advance(1000);
  h1.refuse(tcp(web, db, 82));
  expect((await ask({ tenant })).flows).toMatchObject([{ port: 82 }]);
  expect((await ask()).flows).toHaveLength(2);
});

test("nor does it if a server with a wrong clock has created that network", async () => {
  const { clock, h1, ask, network } = tenants();
  h1.arrivals.follow(new Map([["shop", { createdAtMs: 1 }]]));
  h1.refuse(tcp(web, db, 81));
  await clock.advance(60_000);
  const successor = { createdAtMs: clock.wallMs() + 86_400_000 };
  Object.assign(network("shop"), successor);
  onTestFinished(() => void delete network("shop").createdAtMs);
  h1.arrivals.follow(new Map([["shop", successor]]));
  await clock.advance(1000);
  h1.refuse(tcp(web, db, 82));
  expect((await ask({ tenant })).flows).toMatchObject([{ port: 82 }]);
});

test("a tenant with all followers of a node leaves a place to another one", async () => {
  const { ask } = tenants();
  for (let n = 0; n < flowLogLimits.followersMax; n++) await ask({ tenant: "bank", follow: "start" });
  expect((await ask({ tenant: "bank", follow: "start" })).unobserved).toHaveLength(2);
  expect((await ask({ tenant, follow: "start" })).unobserved).toEqual([]);
});

test("the published port of another tenant shows as the address that was dialled", () => {
  const networks = TenantView.among(
    [
      { name: "shop", pools: [{ cidr: parseCidr("10.1.0.0/16") }], labels: { "heddle.io/tenant": tenant } },
      { name: "bank", pools: [{ cidr: parseCidr("10.2.0.0/16") }], labels: { "heddle.io/tenant": "bank" } },
    ],
    tenant,
  );
  const flow = {
    ageMs: 0,
    port: 80,
    from: { kind: "container", address: web, network: "shop" },
    to: { kind: "container", address: foreign, network: "bank" },
    via: { address: "192.0.2.2", port: 8080 },
  };
  const seen = flowOfTenant(flow as unknown as ReportedFlow, networks, 0);
  expect(seen).toMatchObject({ port: 8080, to: { kind: "outside", address: "192.0.2.2" } });
  expect(JSON.stringify(seen)).not.toContain(foreign);
  const refused = { ...flow, via: undefined, rule: "tenant-node" } as unknown as ReportedFlow;
  expect(flowOfTenant(refused, networks, 0)).toMatchObject({ to: { address: "0.0.0.0" } });
  expect(flowOfTenant(refused, networks, 0)).not.toHaveProperty("port");
});

import { expect, test, vi } from "vitest";
import { systemClock } from "../../../base/clock/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import { noteLimited } from "../../../base/queue/index.ts";
import { controlServerLimits } from "../../../control/index.ts";
import { allRights } from "../../../registry/index.ts";
import { twoTenants } from "../../../test/fixtures/two-tenants.ts";
import type { TenantHooks } from "./hooks.ts";
import { sharesOf, TenantReport } from "./tenant-report.ts";

function open(hooks: readonly TenantHooks[], cutOff: readonly object[] = []) {
  const reportChanged = vi.fn();
  const clock = { ...systemClock, wallMs: () => 9000, monotonicMs: () => 0 };
  const report = new TenantReport({
    hooks,
    dataplane: { view: { tenancy: twoTenants }, endpoints: { cutOff: { list: () => cutOff as never } } },
    registrations: { state: { service: () => undefined }, refused: () => new Map() },
    rights: { ofRequest: () => allRights },
    connection: { reportChanged },
    clock,
    log: { debug() {} },
  });
  const read = async () => {
    await report.read();
    return report.shares;
  };
  return { read, reportChanged, clock };
}

const entry = (tenant: string | undefined, name: string): OwnedProblem => ({
  tenant,
  code: "peers-failing",
  entry: name,
});

test("a problem counts from its second reading, and ends with its first absence", async () => {
  let found: OwnedProblem[] = [];
  const { read, reportChanged } = open([
    { tenantProblems: () => Promise.reject(new Error("broken")) },
    { tenantProblems: () => found },
  ]);
  expect(await read()).toEqual({});
  found = [entry("physics", "b"), entry("physics", "a"), entry(undefined, "of the operator")];
  expect(await read()).toEqual({});
  expect(reportChanged).not.toHaveBeenCalled();
  expect(await read()).toEqual({ "tenant-entries": { physics: [{ code: "peers-failing", names: "a, b" }] } });
  found = [];
  expect(await read()).toEqual({});
});

test("a tenant gets its limited clients and its cut-off containers, but not those of a predecessor", async () => {
  const cutOff = [
    { name: "web", network: "physics", atMs: 2000 },
    { name: "earlier", network: "genomics", atMs: 500 },
    { name: "unknown" },
  ];
  const { read, clock } = open([], cutOff);
  for (const client of ["10.60.0.5", "10.9.0.5", "token root"]) noteLimited(clock, "DNS connections")(client);
  await read();
  expect(await read()).toEqual({
    "tenant-entries": {
      physics: [
        { code: "containers-cut-off", names: "web" },
        { code: "client-limited", names: "10.60.0.5 (DNS connections)" },
      ],
    },
  });
});

test("the problems of a noisy tenant change nothing for another, and all fit into a report", () => {
  const noise = (tenant: string) =>
    Array.from({ length: 100 }, (_, at) => ({ tenant, summary: `${at}${"€".repeat(900)}`, fix: "stop" }));
  const own = noise("z");
  expect(sharesOf([...noise("a"), ...own])["tenant-problems"]?.["z"]).toEqual(
    sharesOf(own)["tenant-problems"]?.["z"],
  );
  const all = sharesOf(Array.from({ length: 500 }, (_, at) => noise(`t${at}`)).flat());
  expect(Buffer.byteLength(JSON.stringify(all))).toBeLessThan(controlServerLimits.reportMaxBytes * 0.51);
});

test("a node reports only the entry of a problem that has one, and nothing of a code that is the operator's", () => {
  const words = { tenant: "physics", summary: "secret", fix: "secret" };
  const found: OwnedProblem[] = [
    { ...words, code: "peers-failing", entry: "a" },
    { ...words, code: "peers-failing" },
    { ...words, code: "docker-dns-unreachable" },
  ];
  expect(sharesOf(found)).toEqual({ "tenant-entries": { physics: [{ code: "peers-failing", names: "a" }] } });
});

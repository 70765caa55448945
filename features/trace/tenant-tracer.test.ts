import { expect, test } from "vitest";
import type { Trace } from "../../api/index.ts";
import { parseCidr } from "../../base/addr/index.ts";
import { TenantView, tenantLabel } from "../../base/tenancy/index.ts";
import { exitStatusOfTrace, traceText } from "../../cli/commands/trace.ts";
import { probeHop } from "./hop.ts";
import { type TenantTrace, traceOfTenant } from "./tenant-tracer.ts";

const own = {
  name: "physics",
  labels: { [tenantLabel]: "physics" },
  pools: [{ cidr: parseCidr("10.1.0.0/16") }],
};

function traceTo(kind: "outside" | "container", address: string): Promise<Trace> {
  const found: Trace = {
    from: { kind: "container", address: "10.1.0.2" },
    to: { kind, address },
    hops: [{ node: "n1", hop: probeHop, state: "warning", unchecked: true, text: "", cure: "try it" }],
  };
  const given = {
    sources: { endpoints: { list: () => [] } },
    tracer: { trace: async () => found },
    networks: TenantView.among([own], "physics"),
  };
  return traceOfTenant(given as unknown as TenantTrace, { from: "10.1.0.2", to: address });
}

test("a trace to an address that may be another tenant's has no verdict, and does not succeed", async () => {
  const found = await traceTo("outside", "10.2.0.2");
  expect(exitStatusOfTrace(found)).toBe(6);
  expect(traceText(found)).toContain("No verdict");
  expect(exitStatusOfTrace(await traceTo("container", "10.1.0.3"))).toBe(0);
});

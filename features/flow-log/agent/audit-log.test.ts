/** Audit records of two nodes behind one collector. test/long/policy-suggest.test.ts has real packets. */
import { describe, expect, test } from "vitest";
import { auditMarks, db, dbPolicy, fabric, guest, tcp, web } from "../../../test/fakes/flow-logs.ts";
import { unsampledAuditMark } from "../../policy/kernel/audit-recording.ts";
import { flowLogLimits } from "../collector/limits.ts";

describe("a flow that audit policies would refuse", () => {
  test("is one allowed flow with the policies of both ends, also after conntrack has forgotten it", async () => {
    const { clock, h1, h2, flows } = fabric();
    h1.tracked.push(tcp(web, db), tcp(guest, db));
    h2.refuse(tcp(web, db), auditMarks.egress);
    h1.refuse(tcp(web, db), auditMarks.ingress);
    const audit = { policies: ["shop/web", "shop/db"], rules: ["egress", "ingress"] };
    const audited = { verdict: "allowed", from: { address: web }, count: 1, audit };
    expect(await flows({ filter: { from: "web-1" } })).toMatchObject([{ ...audited, open: 1 }]);
    expect(await flows({ filter: { verdict: "refused" } })).toEqual([]);
    h1.tracked.shift();
    await clock.advance(flowLogLimits.refusalKeepMs - 1);
    expect(await flows({ filter: { policy: "web" } })).toHaveLength(1);
    expect(await flows({ filter: { audit: true } })).toMatchObject([audited]);
  });

  test("stays apart from a later connection that the corrected policy allows", async () => {
    const { clock, h1, flows } = fabric();
    h1.refuse(tcp(web, db), auditMarks.ingress);
    await clock.advance(60_000);
    h1.tracked.push(tcp(web, db, 80, 40_001));
    expect((await flows()).map(({ audit }) => audit?.rules)).toEqual([["ingress"], undefined]);
  });

  test("shows as refused only, if the destination refused it", async () => {
    const { h1, h2, flows } = fabric();
    h2.refuse(tcp(web, db), auditMarks.egress);
    h1.refuse(tcp(web, db));
    expect(await flows()).toMatchObject([{ verdict: "refused" }]);
    expect(await flows({ filter: { audit: true } })).toEqual([]);
  });

  test.each([
    ["h1", "ingress", "h1"],
    ["h1", "ingress", "h2"],
    ["h2", "egress", "h1"],
    ["h2", "egress", "h2"],
  ] as const)(
    "recorded by %s for %s is outdated once %s enforces a policy",
    async (recorder, direction, enforcer) => {
      const nodes = fabric();
      const reasons = async () =>
        (await nodes.flows({ filter: { audit: true } })).map(({ reason }) => reason);
      nodes[recorder].refuse(tcp(web, db), auditMarks[direction]);
      expect(await reasons()).toEqual([undefined]);
      nodes[enforcer].policies.push({ ...dbPolicy, egress: [] });
      expect(await reasons()).toEqual(["opened before the current policies"]);
    },
  );

  test("and that got no sample is reported as missing for an hour", async () => {
    const { clock, h1, ask } = fabric();
    const incomplete = async () => (await ask({ filter: { audit: true } })).incomplete;
    h1.counts = { tableHandle: 1, packets: new Map([[auditMarks.ingress, 500]]) };
    expect(await incomplete()).toEqual([]);
    h1.counts = { tableHandle: 1, packets: new Map([[unsampledAuditMark, 1]]) };
    expect(await incomplete()).toEqual([{ node: "h1", reason: expect.stringContaining("missing") }]);
    await clock.advance(flowLogLimits.refusalKeepMs + 1);
    expect(await incomplete()).toEqual([]);
  });

  test("is not counted as refused", async () => {
    const { h1, ask } = fabric();
    h1.policies.push(dbPolicy);
    h1.counts = { tableHandle: 1, packets: new Map([[auditMarks.ingress, 1]]) };
    h1.refuse(tcp(web, db), auditMarks.ingress);
    expect((await ask()).refusals).toEqual([]);
    expect((await ask()).audits).toEqual([{ policy: "shop/db", rule: "ingress", packets: 1 }]);
  });
});

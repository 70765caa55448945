/** Records of earlier releases keep their fields and bytes, so that agents and servers compute equal digests. */
import { expect, test } from "vitest";
import { defaultAgentLimits } from "./agent/definition.ts";
import { planService } from "./catalog/plan-registration.ts";
import { decodeCheck, decodeService, encodeCheck, encodeService } from "./codec.ts";

const service = {
  node: "n1",
  id: "web",
  name: "web",
  kind: "",
  tags: [],
  address: "",
  port: 0,
  meta: {},
  weights: { passing: 1, warning: 1 },
  enableTagOverride: false,
  taggedAddresses: {},
};
const check = {
  node: "n1",
  id: "up",
  name: "up",
  status: "critical" as const,
  notes: "",
  output: "",
  serviceId: "web",
  serviceName: "web",
  serviceTags: [],
  type: "ttl",
  interval: "",
  timeout: "",
};

test("a registration without newer fields has the records and bytes of the first release", () => {
  const checks = [{ id: "up", name: "up", probe: { kind: "ttl", ttlMs: 1000 } }] as const;
  const planned = planService("n1", { name: "web", checks }, defaultAgentLimits);
  expect([planned.service, planned.checks[0]?.record]).toStrictEqual([service, check]);
  expect(Buffer.from(encodeService(service)).toString()).toBe(JSON.stringify(service));
  expect(Buffer.from(encodeCheck(check)).toString()).toBe(JSON.stringify(check));
  expect(decodeService(encodeService(service))).toStrictEqual(service);
  expect(decodeCheck(encodeCheck(check))).toStrictEqual(check);
});

test("a record with an unknown field is read without it", () => {
  expect(decodeService(Buffer.from(JSON.stringify({ ...service, later: 1 })))).toStrictEqual(service);
});

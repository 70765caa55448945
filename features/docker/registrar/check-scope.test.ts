import { describe, expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { describeFault } from "../../../base/errors/index.ts";
import type { CheckScope } from "./check-scope.ts";
import type { ContainerFacts } from "./facts.ts";
import { planContainer } from "./plan.ts";

const web: ContainerFacts = {
  id: "c0ffee",
  name: "web",
  image: "nginx",
  paused: false,
  startedMs: 1000,
  pid: 1,
  stopSignal: 15,
  labels: {},
  environment: { SERVICE_80_NAME: "web" },
  exposed: [],
  published: [
    { number: 80, protocol: "tcp", hostAddress: "", hostPort: 8080 },
    { number: 81, protocol: "tcp", hostAddress: "127.0.0.1", hostPort: 8081, isHostOnly: true },
    { number: 53, protocol: "udp", hostAddress: "", hostPort: 8053 },
  ],
  onHostNetwork: false,
  attachments: [{ network: "shop", addresses: [parseIp("10.1.0.5"), parseIp("fd00::5")], names: [] }],
  otherAddresses: [parseIp("172.17.0.2")],
};

function plan(labels: Record<string, string>, scope: CheckScope = "own", more: Partial<ContainerFacts> = {}) {
  const { registrations, problems } = planContainer(
    { ...web, labels, ...more },
    {
      node: "n1",
      nodeAddress: parseIp("192.0.2.1"),
      engineId: "engine",
      servicesMax: 32,
      checkAccess: { scopeOf: () => scope, publishedAt: () => [{ protocol: "tcp", hostPort: 9090 }] },
    },
  );
  return { check: registrations[0]?.definition.checks?.[0], problem: problems.map(describeFault).join() };
}

const forms = (target: string) => [
  { "heddle.check.http": `http://${target}/` },
  { "heddle.check.https": `https://${target}/` },
  { "heddle.check.tcp": target },
  { "heddle.service.80.check.tcp": target },
  { SERVICE_80_CHECK_HTTP: `http://${target}/` },
];

describe.each(["own", "confined"] as const)("the scope %s", (scope) => {
  test.each([
    "10.1.0.5:1",
    "[fd00:0::5]:1",
    "172.17.0.2:1",
    "192.0.2.1:8080",
    "127.0.0.1:8080",
    "127.0.0.1:8081",
    "192.0.2.1:9090",
    "127.0.0.1:9090",
    "name.test:80",
  ])("accepts %s, and limits its connections", (target) => {
    for (const labels of forms(target))
      expect(plan(labels, scope)).toMatchObject({ problem: "", check: { allowed: {} } });
  });

  test.each(["10.1.0.6:81", "127.0.0.1:8500", "192.0.2.1:8081", "192.0.2.1:8053", "[::1]:9090"])(
    "refuses %s",
    (target) => {
      for (const labels of forms(target))
        expect(plan(labels, scope)).toEqual({
          problem: expect.stringContaining(`check ${target}: it is no`),
        });
    },
  );

  test("refuses a variable, and a port of the node that a container on a bridge has not published", () => {
    const environment = { ...web.environment, SERVICE_CHECK_TCP: "10.1.0.6:80" };
    expect(plan({}, scope, { environment }).problem).toContain("10.1.0.6:80");
    expect(plan({ "heddle.check.http": ":22/" }, scope, { attachments: [] }).problem).toContain(
      "192.0.2.1:22",
    );
  });

  test("gives a container the targets of the one whose network it shares", () => {
    const sharing = { attachments: [], otherAddresses: [], sharesNetworkOf: "web", networkOwner: web };
    expect(plan({ "heddle.check.tcp": "172.17.0.2:1" }, scope, sharing).problem).toBe("");
  });
});

test("only the scope confined refuses scripts, limits the host's network, and advises no option", () => {
  const script = { "heddle.check.script": "true" };
  const other = { "heddle.check.tcp": "10.2.0.1:80" };
  const onHost = { onHostNetwork: true, attachments: [] };
  expect(plan(script).problem).toBe("");
  expect(plan(script, "confined").problem).toContain("script");
  for (const { check } of [plan(other, "any"), plan(other, "own", onHost)])
    expect(Object.keys(check ?? {})).toEqual(["id", "probe"]);
  expect(plan(other).problem).toContain("--container-checks any");
  expect(plan(other, "confined", onHost).problem).toMatch(/10\.2\.0\.1:80.*PATH$/);
  expect(plan({ "heddle.check.tcp": "true" }, "confined", onHost).problem).toBe("");
});

/** Tests with inspections of Docker Engine 20.10 and 28, and with invalid ones. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import { markHostOnly, portOf, readFacts } from "./facts.ts";
import { signalNumber } from "./stop-signal.ts";

const limits = { namesMax: 4, outputBytesMax: 10 };
const inShop = (ip: Ip) => (ip === "10.1.0.5" ? "shop" : undefined);

const inspection = {
  Id: "c0ffee000000aaaabbbb",
  Name: "/Web-1",
  State: {
    Running: true,
    Paused: false,
    Pid: 42,
    StartedAt: "2026-01-02T03:04:05.678901234Z",
    Health: { Status: "healthy", Log: [{ Output: "first" }, { Output: "fine, and more" }] },
  },
  Config: {
    Image: "nginx:1",
    Labels: { "heddle.service": "web" },
    Env: ["SERVICE_TAGS=a=b", "EMPTY=", "nonsense"],
    ExposedPorts: { "80/tcp": {}, "53/udp": {}, "9/sctp": {} },
    StopSignal: "SIGQUIT",
  },
  HostConfig: { NetworkMode: "shop" },
  NetworkSettings: {
    Ports: { "80/tcp": [{ HostIp: "0.0.0.0", HostPort: "8080" }], "53/udp": null },
    Networks: {
      shop: { IPAddress: "10.1.0.5", GlobalIPv6Address: "", Aliases: ["web", "Web"], DNSNames: null },
      bridge: { IPAddress: "172.17.0.2", GlobalIPv6Address: "", Aliases: null },
    },
  },
};

describe("an inspection", () => {
  test.each([
    ["False", [], true],
    ["True", [], false],
    ["True", ["db"], true],
  ])(
    "gives PROJECT-SERVICE to a container with oneoff=%s and the aliases %j: %s",
    (oneoff, Aliases, isNamed) => {
      const compose = "com.docker.compose";
      const Labels = {
        [`${compose}.project`]: "shop",
        [`${compose}.service`]: "db",
        [`${compose}.oneoff`]: oneoff,
      };
      const NetworkSettings = { Networks: { shop: { IPAddress: "10.1.0.5", Aliases } } };
      const facts = readFacts({ ...inspection, Config: { Labels }, NetworkSettings }, inShop, limits);
      expect(facts?.attachments[0]?.names.includes("shop-db")).toBe(isNamed);
    },
  );

  test("is reduced to the data for services and names", () => {
    expect(readFacts(inspection, inShop, limits)).toEqual({
      id: inspection.Id,
      name: "Web-1",
      otherAddresses: ["172.17.0.2"],
      endpointIds: [],
      image: "nginx:1",
      paused: false,
      startedMs: Date.parse("2026-01-02T03:04:05.678Z"),
      pid: 42,
      stopSignal: 3,
      health: { status: "healthy", output: "fine, and " },
      labels: { "heddle.service": "web" },
      environment: { SERVICE_TAGS: "a=b", EMPTY: "" },
      exposed: [
        { number: 80, protocol: "tcp" },
        { number: 53, protocol: "udp" },
      ],
      published: [{ number: 80, protocol: "tcp", hostAddress: "", hostPort: 8080 }],
      onHostNetwork: false,
      attachments: [
        {
          network: "shop",
          dockerNetwork: "shop",
          addresses: [parseIp("10.1.0.5")],
          names: ["web-1", "web", "c0ffee000000"],
        },
      ],
    });
  });

  test("has no more names than are allowed", () => {
    const Aliases = Array.from({ length: 9 }, (_, at) => `a${at}`);
    const Networks = { shop: { IPAddress: "10.1.0.5", Aliases } };
    const many = { ...inspection, NetworkSettings: { Ports: {}, Networks } };
    expect(readFacts(many, inShop, limits)?.attachments[0]?.names).toEqual(["web-1", "a0", "a1", "a2"]);
  });

  test("of a stopped or missing container yields nothing", () => {
    const ended = { ...inspection, State: { ...inspection.State, Running: false } };
    expect(readFacts(ended, inShop, limits)).toBeUndefined();
    expect(readFacts(undefined, inShop, limits)).toBeUndefined();
  });

  test("with invalid parts loses only those parts", () => {
    const odd = {
      ...inspection,
      Config: { ...inspection.Config, Labels: { a: 1 }, Env: "x", ExposedPorts: [], StopSignal: 3 },
      NetworkSettings: { Ports: "none", Networks: null },
    };
    expect(readFacts(odd, inShop, limits)).toMatchObject({
      name: "Web-1",
      labels: {},
      exposed: [],
      stopSignal: 15,
    });
  });

  test("marks the bindings on addresses that every host has", async () => {
    const hostOnly = [
      "127.0.0.1",
      "127.0.1.1",
      "::1",
      "169.254.1.1",
      "fe80::1",
      "fe80::1%eth0",
      "172.17.0.1",
    ];
    const bindings = [...hostOnly, "0.0.0.0", "192.0.2.1"].map((HostIp) => ({ HostIp, HostPort: "8080" }));
    const facts = readFacts(
      { ...inspection, NetworkSettings: { Ports: { "80/tcp": bindings } } },
      inShop,
      limits,
    );
    const marked = facts && (await markHostOnly(facts, "192.0.2.1", async () => [parseIp("172.17.0.1")]));
    const shared = marked?.published.filter(({ isHostOnly }) => !isHostOnly);
    expect(shared?.map(({ hostAddress }) => hostAddress)).toEqual(["", "192.0.2.1"]);
  });

  test.each([
    ["192.0.2.1", { hostAddress: "::", isHostOnly: true }],
    ["2001:db8::1", { hostAddress: "" }],
  ])("has a port on [::] at the node's address %s only if that is of IPv6", async (node, expected) => {
    const Ports = { "80/tcp": [{ HostIp: "::", HostPort: "8080" }] };
    const facts = readFacts({ ...inspection, NetworkSettings: { Ports } }, inShop, limits);
    const marked = facts && (await markHostOnly(facts, node, async () => []));
    expect(marked?.published).toEqual([{ number: 80, protocol: "tcp", hostPort: 8080, ...expected }]);
  });

  test("never causes an error, for any input", async () => {
    await fc.assert(fc.property(fc.jsonValue(), (value) => void readFacts(value, inShop, limits)));
  });
});

test.each([
  ["80", [{ number: 80, protocol: "tcp" }]],
  ["53/udp", [{ number: 53, protocol: "udp" }]],
  ["0", []],
  ["65536", []],
  ["80/sctp", []],
  ["http", []],
])("port %s", (text, expected) => {
  expect(portOf(text)).toEqual(expected);
});

test.each([
  ["SIGTERM", 15],
  ["quit", 3],
  ["9", 9],
  ["", 15],
  ["SIGNONSENSE", 15],
])("stop signal %j is %i", (text, expected) => {
  expect(signalNumber(text)).toBe(expected);
});

import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import { narrowed } from "./access-review.ts";
import { defaultHostIp } from "./bridge-options.ts";
import { bindingsIn, publish } from "./port-bindings.ts";

const addresses = [parseIp("10.1.0.2"), parseIp("fd01::2")] as const;
const probe = async ({ hostPort }: PublishedPort) => hostPort || 40_000;
const surroundings = { addresses, defaultIp: undefined, others: [], probe };
const binding = (HostIP: string, HostPort: number, HostPortEnd = HostPort) => ({
  Proto: 6,
  Port: 80,
  HostIP,
  HostPort,
  HostPortEnd,
});
const places = (ports: readonly PublishedPort[]) =>
  ports.map(({ hostIp, ip }) => hostIp ?? (ip === addresses[0] ? "IPv4" : "IPv6"));

test.each([
  ["", "", ["IPv4", "IPv6"]],
  ["0.0.0.0", "", ["IPv4"]],
  ["::", "", ["IPv6"]],
  ["", "0.0.0.0", ["IPv4", "IPv6"]],
  ["", "::", ["IPv6"]],
  ["", "127.0.0.1", ["127.0.0.1"]],
  ["", "::1", ["::1"]],
  ["0.0.0.0", "127.0.0.1", ["IPv4"]],
])(
  "a port at %j with host_binding_ipv4=%j is published on %j, also after a review",
  async (at, option, expected) => {
    const defaultIp = defaultHostIp({ "com.docker.network.bridge.host_binding_ipv4": option });
    for (const [hostPorts, first, last] of [
      ["8080", 8080, 8080],
      ["8080-8089", 8080, 8089],
      ["", 0, 0],
    ] as const) {
      const ports = await publish([binding(at, first, last)], { ...surroundings, defaultIp });
      expect(places(ports)).toEqual(expected);
      const wide = await publish([binding("", first, last)], surroundings);
      const settings = [
        { port: "80/tcp", hostPorts, ...(at && { hostIp: parseIp(at) }) },
        { port: "80/tcp", hostPorts: "9000" },
        { port: "80/udp", hostPorts },
      ];
      for (const stored of [wide, ports])
        expect(stored.flatMap((port) => narrowed(port, settings, defaultIp))).toEqual(ports);
    }
  },
);

test("narrowed() gives a port of -P the network's default address", async () => {
  const wide = await publish([binding("", 0)], surroundings);
  expect(places(wide.flatMap((port) => narrowed(port, [], parseIp("127.0.0.1"))))).toEqual(["127.0.0.1"]);
});

test("publish() takes a port of a range that is free in both families, and is no fixed one", async () => {
  const others = await publish([binding("::", 8080)], surroundings);
  const ports = await publish([binding("", 8080, 8089), binding("0.0.0.0", 8081)], {
    ...surroundings,
    others,
  });
  expect(ports.map(({ hostPort }) => hostPort)).toEqual([8081, 8082, 8082]);
  await expect(publish([binding("", 8080)], { ...surroundings, others })).rejects.toMatchObject({
    code: "DOCKER_PORT_TAKEN",
  });
});

test("bindingsIn() names the limit of ports and a cure", () => {
  const read = (length: number) =>
    bindingsIn({ "com.docker.network.portmap": Array.from({ length }, (_, i) => binding("", 10_000 + i)) });
  expect(read(1024)).toHaveLength(1024);
  expect(() => read(1025)).toThrow("the limit is 1024 per container; publish a shorter range");
});

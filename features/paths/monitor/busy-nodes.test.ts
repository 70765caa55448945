import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { busyNodes } from "./busy-nodes.ts";
import { monitorLimits } from "./limits.ts";

const remotes = Object.entries({
  client: "10.0.1.0/26",
  server: "fd00::40/122",
  fixed: "10.0.9.9/32",
  idle: "10.0.2.0/26",
}).map(([name, cidr]) => ({ name, prefixes: [{ network: "shop", cidr: parseCidr(cidr) }] }));

function connection(source: string, destination: string, idleMs = 0) {
  return {
    source: parseIp(source),
    sourcePort: 40_000,
    destination: parseIp(destination),
    destinationPort: 80,
    idleMs,
  };
}

test("busyNodes() returns the nodes at either end of a connection with recent packets, unless it is a probe", async () => {
  async function* pages() {
    yield [connection("10.0.1.7", "10.0.0.1"), connection("fd00::1", "fd00::41")];
    yield [connection("10.0.0.1", "10.0.9.9"), connection("10.0.0.1", "10.0.2.1", monitorLimits.busyMs)];
    yield [{ ...connection("10.0.0.0", "10.0.2.0"), sourcePort: 7273, destinationPort: 7272 }];
  }
  expect([...(await busyNodes(pages(), remotes)).names]).toEqual(["client", "server", "fixed"]);
});

test("busyNodes() reads only the start of a large table", async () => {
  let read = 0;
  async function* pages() {
    while (read < 1_000_000) {
      read += 100;
      yield Array(100).fill(connection("192.0.2.1", "192.0.2.2"));
    }
  }
  await busyNodes(pages(), remotes);
  expect(read).toBe(monitorLimits.trafficConnectionsMax);
});

/** The ports with which the outside sees a container, while its node changes between the previous release and this one. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { previous } from "../lab/releases.ts";
import { servers, startOutside } from "./outside.ts";

const destinations = [...servers[4].slice(0, 2), ...servers[6].slice(0, 2)];
let fabric: MixedFabric;
let container: Container;

beforeAll(async () => {
  fabric = new MixedFabric(previous);
  await Promise.all([startOutside(fabric.lab), fabric.startServers()]);
  fabric.heddle("s1", "network", "create", "shop", "--pool", "10.50.0.0/16", "fd50::/64");
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
  ({ container } = await fabric.attach("h1", "shop"));
});

afterAll(() => fabric.dispose());

/** Keeps sending from this port. The function waits for a further reply of each destination, and returns all ports that they saw. */
function sendFrom(port: number): () => Promise<number[]> {
  const caller = join(import.meta.dirname, "caller.ts");
  const sender = container.start([process.execPath, caller, `${port}`, ...destinations]);
  return async () => {
    const { length } = sender.stdout;
    await waitFor("replies", () => destinations.every((ip) => sender.stdout.includes(`${ip} `, length)));
    return [...new Set(sender.stdout.match(/(?<= )\d+(?=\n)/g))].map(Number).toSorted();
  };
}

test("UDP keeps its port, and neither an upgrade nor a rollback changes the port of a flow", async () => {
  const earlier = sendFrom(41_641);
  expect(await earlier()).toEqual([41_641]);

  await fabric.install("s1", current);
  await fabric.install("h1", current);
  const later = sendFrom(41_642);
  expect([await earlier(), await later()]).toEqual([[41_641], [41_642]]);

  await fabric.install("h1", previous);
  expect([await earlier(), await later()]).toEqual([[41_641], [41_642]]);
  await fabric.install("h1", current);
});

test("UDP does not keep the port of the node's tunnel, whose packets would then count as the container's replies", async () => {
  expect((await sendFrom(4789)()).length).toBeGreaterThan(1);
});

test.each([4, 6] as const)("TCP gets random ports in IPv%i", (family) => {
  const ports = [30_001, 30_002].map((port) => `${port + 10 * family}`);
  const call = `net.connect({ host: "${servers[family][0]}", port: 80, localPort: +process.argv[1] }).pipe(process.stdout)`;
  const seen = ports.map((port) => container.run([process.execPath, "-e", call, port]).split(" ")[1]);
  expect(seen.join()).toMatch(/^\d+,\d+$/);
  expect(seen).not.toEqual(ports);
});

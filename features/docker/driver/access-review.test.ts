import { expect, onTestFinished, test, vi } from "vitest";
import { parseIp, parseMac } from "../../../base/addr/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { AccessReview, type AccessReviewOptions, narrowed } from "./access-review.ts";
import { DockerJournal } from "./journal.ts";

const ipv4 = parseIp("10.1.0.2");
const ipv6 = parseIp("fd01::2");
const loopback = parseIp("127.0.0.1");
/** A port at the wildcards of both families. */
const stored = [ipv4, ipv6].map((ip) => ({ ip, protocol: "tcp", port: 80, hostPort: 8080 }) as const);

test.each([
  ["both families without an address", undefined, undefined, stored],
  ["only IPv4 for 0.0.0.0", "0.0.0.0", undefined, [stored[0]]],
  ["only IPv6 for [::]", "::", undefined, [stored[1]]],
  ["only the network's default address", undefined, loopback, [{ ...stored[0], hostIp: loopback }]],
])("narrowed() keeps %s", (_, hostIp, defaultIp, expected) => {
  const settings = [{ port: "80/tcp", hostPorts: "8080", ...(hostIp && { hostIp: parseIp(hostIp) }) }];
  expect(stored.flatMap((port) => narrowed(port, settings, defaultIp))).toEqual(expected);
});

test("AccessReview gives a record without options those of the engine, and narrows its ports", async () => {
  const journal = await DockerJournal.open(new MemoryStore());
  const common = { network: "web", createdAtMs: 0 };
  await journal.networks.put({ ...common, id: "n1", internal: false, reserved: [] });
  const mac = parseMac("02:00:00:00:00:01");
  await journal.endpoints.put({
    ...common,
    id: "e1",
    networkId: "n1",
    addresses: [ipv4, ipv6],
    mac,
    ports: stored,
  });
  const options = { "com.docker.network.bridge.host_binding_ipv4": loopback };
  const engine = {
    networks: async () => [{ id: "n1", options, containers: { e1: "c1" } }],
    inspect: async () => ({ HostConfig: { PortBindings: { "80/tcp": [{ HostIp: "", HostPort: "8080" }] } } }),
  } as unknown as AccessReviewOptions["engine"];
  const onPublished = vi.fn(async () => {});
  const review = new AccessReview({
    journal,
    engine,
    driver: "heddle",
    bridgeDefaults: () => ({}),
    clock: new ManualClock(),
    onPublished,
    onFailure: () => {},
  });
  onTestFinished(() => review.stop());
  review.start();
  await expect.poll(() => review.isStarting).toBe(false);
  expect(Object.values(journal.networks.get("n1")?.bridgeOptions ?? {})).toEqual([loopback]);
  expect(journal.endpoints.get("e1")?.ports).toEqual([{ ...stored[0], hostIp: loopback }]);
  expect(onPublished).toHaveBeenCalledOnce();
});

import { beforeEach, expect, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { PoolAuthority } from "../index.ts";

const pools = [{ cidr: "10.9.0.0/24" }];
let authority: PoolAuthority;

beforeEach(async () => {
  const clock = new ManualClock();
  authority = new PoolAuthority(new MemoryStore({ clock }), clock);
  await authority.createNetwork({ name: "web", pools, labels: { stage: "dev", team: "ops" } });
});

test("updateNetwork() sets and removes the labels that it names, and keeps the others", async () => {
  await authority.updateNetwork("web", { labels: { team: null, "example.org/tier": "front" } });
  expect((await authority.networks())[0]?.labels).toEqual({ stage: "dev", "example.org/tier": "front" });
});

test("concurrent changes all take effect, and a repeated one is not counted", async () => {
  await Promise.all(["a", "b", "a"].map((key) => authority.updateNetwork("web", { labels: { [key]: "1" } })));
  expect(await authority.networks()).toMatchObject([{ labels: { a: "1", b: "1" }, generation: 1_000_002 }]);
});

test.each([
  ["is invalid", { "a b": "1" }],
  ["is invalid", { stage: "dev,team=ops" }],
  ["always the network's name", { "kubernetes.io/metadata.name": "other" }],
  ["reserved for selecting nodes", { "heddle.io/nodes": "true" }],
  ["the maximum is 32", Object.fromEntries(Array.from({ length: 33 }, (_, i) => [`k${i}`, ""]))],
])("labels are refused at creation and later: %s", async (why, labels) => {
  const other = { name: "other", pools: [{ cidr: "10.8.0.0/24" }], labels };
  await expect(authority.createNetwork(other)).rejects.toThrow(why);
  await expect(authority.updateNetwork("web", { labels })).rejects.toThrow(why);
});

test("a network that does not exist gets no labels", async () => {
  await expect(authority.updateNetwork("wbe", { labels: { a: "1" } })).rejects.toMatchObject({
    code: "IPAM_NETWORK_NOT_FOUND",
  });
});

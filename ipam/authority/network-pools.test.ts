import { beforeEach, expect, test } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { PoolAuthority } from "../index.ts";

let authority: PoolAuthority;
let otherServer: PoolAuthority;

beforeEach(async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  [authority, otherServer] = [new PoolAuthority(store, clock), new PoolAuthority(store, clock)];
  await authority.createNetwork({ name: "web", pools: [{ cidr: "10.9.0.0/24", blockPrefix: 26 }] });
  await authority.createNetwork({ name: "db", pools: [{ cidr: "10.8.0.0/24" }] });
});

test("every server gives blocks of an added pool at once", async () => {
  const { epoch } = await authority.joinNode("n1");
  const claim = (pool: string) =>
    otherServer.claimBlock("n1", epoch, { network: "web", pool: parseCidr(pool) });
  await claim("10.9.0.0/24");
  await authority.updateNetwork("web", { pools: [{ cidr: "10.7.0.0/24" }] });
  expect(await claim("10.7.0.0/24")).toMatchObject({ pool: "10.7.0.0/24", node: "n1" });
});

test("updateNetwork() changes nothing for a pool that the network has", async () => {
  const changes = { pools: [{ cidr: "10.9.0.0/24" }, { cidr: "fd09::/64" }] };
  const once = await authority.updateNetwork("web", changes);
  expect(once).toMatchObject({ generation: 1_000_001, pools: [{ blockPrefix: 26 }, { cidr: "fd09::/64" }] });
  expect(await authority.updateNetwork("web", changes)).toEqual(once);
});

test.each([
  [[{ cidr: "10.9.0.0/16" }], "its pools 10.9.0.0/24 and 10.9.0.0/16 overlap"],
  [[{ cidr: "10.8.0.128/25" }], 'overlaps 10.8.0.0/24 of network "db"'],
  [[{ cidr: "10.9.0.0/24", blockPrefix: 28 }], "exists with other settings"],
  [[{ cidr: "127.0.0.0/24" }], "loopback"],
  [Array.from({ length: 8 }, (_, i) => ({ cidr: `10.1.${i}.0/24` })), "at most 8 pools"],
])("updateNetwork() refuses %j", async (pools, why) => {
  await expect(authority.updateNetwork("web", { pools })).rejects.toThrow(why);
});

test("of concurrent requests for one range, only one succeeds", async () => {
  const pools = [{ cidr: "10.7.0.0/24" }];
  const outcomes = await Promise.allSettled([
    authority.updateNetwork("web", { pools }),
    otherServer.updateNetwork("db", { pools }),
    otherServer.createNetwork({ name: "new", pools }),
  ]);
  expect(outcomes.filter(({ status }) => status === "fulfilled")).toHaveLength(1);
});

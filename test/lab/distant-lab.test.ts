/** The laboratory with distance has the NAT, the delay and the loss that its users count on. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { DistantLab, sites } from "./distant-lab.ts";
import type { Host } from "./host.ts";

let lab: DistantLab;
let hosts: Record<"c1" | "c2" | "t1" | "t2" | "p1" | "o1", Host>;

beforeAll(() => {
  lab = new DistantLab({ roundTripMs: 100 });
  hosts = {
    c1: lab.addHost("c1", sites.cloud),
    c2: lab.addHost("c2", sites.cloud),
    t1: lab.addHost("t1", sites.twin),
    t2: lab.addHost("t2", sites.twin),
    p1: lab.addHost("p1", sites.hosting),
    o1: lab.addHost("o1", sites.office),
  };
});
afterAll(() => lab?.dispose());

const ping = (from: Host, to = "", ...options: string[]) =>
  from.tryRun(["ping", "-q", "-c1", "-W1", ...options, to]);
const reaches = (from: Host, to?: string) => ping(from, to).status === 0;
const fastestMs = (from: Host, to?: string) =>
  Number(/= ([\d.]+)\//.exec(ping(from, to, "-c5", "-i0.02", "-W5").stdout)?.[1]);

test("other sites reach a host by its public address, and see it at that address", () => {
  const { c1, t1, p1, o1 } = hosts;
  expect(c1.address).toBe(t1.address);
  for (const from of [c1, t1, p1, o1]) {
    lab.resetCounters();
    const others = [c1, t1, p1].filter((each) => each !== from).map((each) => each.publicAddress);
    for (const to of others) expect(reaches(from, to), `${from.name} to ${to}`).toBe(true);
    expect(lab.sent(lab.siteOf(from)).toSorted((a, b) => a.to.localeCompare(b.to))).toEqual(
      others.toSorted().map((to) => ({ from: lab.seenAs(from), to, packets: 1, bytes: 84 })),
    );
  }
});

test("only the first cloud has a hairpin, and nobody connects to the office", () => {
  const { c1, c2, t1, t2, p1, o1 } = hosts;
  expect([c2.publicAddress, c1.publicAddress].map((to) => reaches(c1, to))).toEqual([true, true]);
  expect([t2.address, t2.publicAddress].map((to) => reaches(t1, to))).toEqual([true, false]);
  expect([o1.address, lab.seenAs(o1)].map((to) => reaches(p1, to))).toEqual([false, false]);
  expect(lab.sent(sites.hosting)).toContainEqual(expect.objectContaining({ to: o1.address }));
});

test("a link loses nothing of a burst, such as that of a server that catches up", async () => {
  const { c1, p1 } = hosts;
  lab.resetCounters();
  ping(c1, p1.address, "-c400", "-l400", "-s1200");
  await expect.poll(() => lab.sent(sites.hosting)).toMatchObject([{ to: c1.publicAddress, packets: 400 }]);
});

test("delay, cuts and loss apply between sites, and can be changed", () => {
  const { c1, c2, t1, p1 } = hosts;
  expect(fastestMs(c1, p1.address)).toBeGreaterThan(85);
  lab.setDistance({ roundTripMs: 240 });
  expect(fastestMs(c1, p1.address)).toBeGreaterThan(200);
  lab.setDistance({ roundTripMs: 0 });
  lab.cut(sites.cloud, sites.hosting);
  expect([p1.address, t1.publicAddress].map((to) => reaches(c1, to))).toEqual([false, true]);
  lab.heal();
  lab.setDistance({ roundTripMs: 0, lossPercent: 100 });
  expect([p1.address, c2.address].map((to) => reaches(c1, to))).toEqual([false, true]);
  lab.setDistance({ roundTripMs: 0 });
  lab.resetNetwork(c1);
  expect(reaches(c1, p1.address)).toBe(true);
});

import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { emptyMessage, type Question } from "../wire/message.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import type { Forwarder } from "./exchange.ts";
import type { LookupGuard } from "./lookup-guard.ts";
import { findOutsideName } from "./outside-name.ts";

const outsideNameMs = 1000;
const addresses: Readonly<Record<string, string>> = {
  "nas.corp.example": "192.168.0.4",
  "www.corp.example": "198.51.100.4",
  "no-ipv6.corp.example": "192.168.0.7",
  "bad-ipv6.corp.example": "192.168.0.8",
  "tasks.lan": "192.168.0.5",
  "tasks.app": "198.51.100.5",
  "tasks.shop": "192.168.0.6",
};

async function find(name: string, more: { guard?: LookupGuard; mayForward?: () => boolean } = {}) {
  const clock = new ManualClock();
  const asked: string[] = [];
  const forward = async ({ name, type }: Question) => {
    asked.push(name);
    if (name.startsWith("silent")) await new Promise(() => {});
    if (name.startsWith("failing")) throw new Error("no server answers");
    if (type === typeNumbers.AAAA && name === "no-ipv6.corp.example") await new Promise(() => {});
    if (type === typeNumbers.AAAA && name === "bad-ipv6.corp.example") throw new Error("no server answers");
    const text = name.endsWith(".wild.example") ? `198.51.100.${asked.length}` : addresses[name];
    const records = text && type === typeNumbers.A ? [{ kind: "A", address: parseIp(text) }] : [];
    const answers = records.map((data) => ({ name, class: 1, ttlSeconds: 60, data }));
    return {
      message: { ...emptyMessage, rcode: text ? rcodes.NOERROR : rcodes.NXDOMAIN, answers },
      errors: [],
    };
  };
  const sources = {
    forwarderOf: () =>
      ({ forward, hasServerFor: () => true, asksResolved: () => false }) as unknown as Forwarder,
    mayForward: () => true,
    searchDomainsOf: async () => ["wild.example", "first.example", "corp.example"],
    clock,
    outsideNameMs,
    ...more,
  };
  const found = findOutsideName(sources, { name, type: typeNumbers.AAAA, class: 1 }, parseIp("10.1.0.9"));
  await clock.advance(0);
  await clock.advance(outsideNameMs);
  return { verdict: await found, asked };
}

test.each([
  ["NAS", "exists", "a search domain finds it"],
  ["www", "exists", "a search domain finds it, whatever its address"],
  ["nas.first.example", "exists", "a later search domain finds it"],
  ["no-ipv6", "exists", "its IPv4 address needs no answer for IPv6"],
  ["bad-ipv6", "exists", "only the query for IPv6 fails"],
  ["tasks.lan", "exists", "its domain is private"],
  ["tasks.app", "public", "anybody can register it"],
  ["tasks.shop", "public", "its owner chooses the private address"],
  ["shop-db", "missing", "only a wildcard answers, with changing addresses"],
  ["silent", "missing", "no server answers in time"],
  ["failing", "missing", "the servers fail"],
])("findOutsideName() says of %s: %s, because %s", async (name, verdict) => {
  expect((await find(name)).verdict).toBe(verdict);
});

test("findOutsideName() sends out no name that the client may not ask for", async () => {
  const guard: LookupGuard = { begin: async () => undefined, judge: async () => "refused" };
  for (const more of [{ guard }, { mayForward: () => false }])
    expect(await find("nas", more)).toEqual({ verdict: "missing", asked: [] });
});

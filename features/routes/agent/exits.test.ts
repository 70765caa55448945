import { expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { Exits } from "./exits.ts";

const range = parseCidr("10.0.5.0/24");
const route = {
  range,
  via: ["s1"],
  networks: [],
  nodes: true,
  viaIds: ["1"],
  storeAddresses: [],
  changedAtMs: 1,
  waysAcceptedAtMs: 1,
};
const found = (isDefaultRoute: boolean, ...links: readonly string[]) =>
  new Map([
    [
      range,
      { link: "eth0", isDefaultRoute, parts: links.map((link) => ({ to: parseCidr("10.0.5.64/26"), link })) },
    ],
  ]);
const lostRoute = { isLost: true };

test("the default route serves a range until the host has had a better one, also across a restart", () => {
  const exits = new Exits([]);
  exits.follow([route], found(true));
  expect(exits.wayTo(range)?.problem).toBeUndefined();
  exits.follow([route], found(false));
  const restarted = new Exits(exits.specific);
  restarted.follow([route], found(true));
  expect(restarted.wayTo(range)).toMatchObject(lostRoute);
});

test("only the operator's word accepts the default route, and no other change of the route", () => {
  const exits = new Exits([]);
  exits.follow([route], found(false));
  exits.follow([{ ...route, changedAtMs: 2 }], found(true));
  expect(exits.wayTo(range)).toMatchObject(lostRoute);
  exits.follow([{ ...route, changedAtMs: 3, waysAcceptedAtMs: 3 }], found(true));
  expect(exits.wayTo(range)?.problem).toBeUndefined();
});

test("the restore of an older record accepts nothing, and the next word of the operator does", () => {
  const exits = new Exits([]);
  exits.follow([{ ...route, waysAcceptedAtMs: 5 }], found(false));
  exits.follow([route], found(true));
  expect(exits.wayTo(range)).toMatchObject(lostRoute);
  exits.follow([{ ...route, waysAcceptedAtMs: 2 }], found(true));
  expect(exits.wayTo(range)?.problem).toBeUndefined();
});

test("a bridge with only guests serves a range from the start, but replaces no other way", () => {
  const guests = new Map([
    [range, { link: "br0", isDefaultRoute: false, reachesOnlyGuests: true, parts: [] }],
  ]);
  const exits = new Exits([]);
  exits.follow([route], found(true));
  exits.follow([route], guests);
  expect(exits.wayTo(range)).toMatchObject(lostRoute);
  exits.follow([route], found(true));
  expect(exits.wayTo(range)?.problem).toBeUndefined();
  for (const _ of ["accepted", "kept"]) exits.follow([{ ...route, waysAcceptedAtMs: 2 }], guests);
  expect(exits.wayTo(range)?.problem).toBeUndefined();
});

test("a gateway fails with the link to a part of its range, and returns with it", () => {
  const exits = new Exits([]);
  exits.follow([route], found(true, "eth1", "eth2"));
  exits.follow([route], found(true, "eth2"));
  expect(exits.wayTo(range)?.problem).toContain("a part of the range over eth1");
  exits.follow([route], found(true, "eth1", "eth2"));
  expect(exits.wayTo(range)?.problem).toBeUndefined();
});

import { expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { Exits, lostRoute } from "./exits.ts";

const range = parseCidr("10.0.5.0/24");
const route = { range, via: ["s1"], networks: [], nodes: true, changedAtMs: 1 };
const found = (isDefaultRoute: boolean) => new Map([[range, { link: "eth0", isDefaultRoute }]]);

test("the default route serves a range until the host has had a better one, also across a restart", () => {
  const exits = new Exits([]);
  exits.follow([route], found(true));
  expect(exits.wayTo(range)?.problem).toBeUndefined();
  exits.follow([route], found(false));
  const restarted = new Exits(exits.specific);
  restarted.follow([route], found(true));
  expect(restarted.wayTo(range)).toBe(lostRoute);
});

test("a change of the route accepts the default route", () => {
  const exits = new Exits([[range, route.changedAtMs]]);
  exits.follow([{ ...route, changedAtMs: 2 }], found(true));
  expect(exits.wayTo(range)?.problem).toBeUndefined();
});

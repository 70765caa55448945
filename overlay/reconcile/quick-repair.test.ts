import { expect, test } from "vitest";
import { parseCidr, parseIp, parseMac } from "../../base/addr/index.ts";
import type { EntryChange, Link, Route } from "../../kernel/index.ts";
import { mainTable } from "../../kernel/index.ts";
import { entryKey, type TableEntry } from "../entry/table-entry.ts";
import { brokenEntries, isUndoneByRepair } from "./quick-repair.ts";

const link = (index: number, name: string): Link => ({
  index,
  name,
  mac: parseMac("02:00:00:00:01:00"),
  mtu: 1450,
  up: true,
  settings: {},
  detail: { kind: "other", type: "device" },
});
const route: Route = {
  to: parseCidr("10.1.2.0/26"),
  type: "unicast",
  table: mainTable,
  protocol: 72,
  linkIndex: 7,
  via: parseIp("10.1.2.0"),
  onlink: true,
};
const { linkIndex: _index, ...spec } = route;
const desiredEntry: TableEntry = { kind: "route", route: { ...spec, link: "heddle0" } };
const last = {
  desired: new Map([[entryKey(desiredEntry), desiredEntry]]),
  links: [link(2, "eth0"), link(7, "heddle0")],
};
const deleted: EntryChange = { kind: "route", route, gone: true };

test("brokenEntries() returns a route that another program deleted", () => {
  expect(brokenEntries(last, [deleted])).toEqual([desiredEntry]);
});

test("brokenEntries() returns a route that was replaced by another one", () => {
  const replaced: EntryChange = { kind: "route", route: { ...route, via: parseIp("10.1.2.9") }, gone: false };
  expect(brokenEntries(last, [replaced])).toEqual([desiredEntry]);
});

test("brokenEntries() returns nothing for a route that is back, or that is not desired", () => {
  expect(brokenEntries(last, [deleted, { kind: "route", route, gone: false }])).toEqual([]);
  const other: EntryChange = {
    kind: "route",
    route: { ...route, to: parseCidr("198.51.100.0/24") },
    gone: true,
  };
  expect(brokenEntries(last, [other])).toEqual([]);
});

test("brokenEntries() leaves a route through a device that the last pass created to the next one", () => {
  const before = { ...last, links: [link(2, "eth0")] };
  expect(brokenEntries(before, [{ kind: "route", route, gone: false }])).toEqual([]);
  expect(brokenEntries(before, [deleted, { kind: "route", route, gone: false }])).toEqual([]);
  expect(brokenEntries(before, [deleted])).toEqual([desiredEntry]);
});

const neighbour = { linkIndex: 7, ip: parseIp("10.1.9.9"), permanent: false };

test.each<[string, boolean, EntryChange]>([
  ["a deleted route", true, deleted],
  ["a neighbour that Linux has learned", true, { kind: "neighbour", neighbour, gone: false }],
  [
    "an unknown permanent neighbour",
    false,
    { kind: "neighbour", neighbour: { ...neighbour, permanent: true }, gone: false },
  ],
  ["a route of another program", false, { kind: "route", route: { ...route, protocol: 3 }, gone: false }],
  ["an address", false, { kind: "address", address: { ...neighbour, prefix: 32, scope: 0 }, gone: true }],
])("isUndoneByRepair() for %s is %s", (_, expected, change) => {
  expect(isUndoneByRepair(last, change)).toBe(expected);
});

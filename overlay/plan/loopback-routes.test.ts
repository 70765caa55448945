import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import type { PublishedPort } from "../desired.ts";
import type { AttachedEndpoint } from "../endpoint/spec.ts";
import { entryText } from "../entry/table-entry.ts";
import { loopback6, loopbackRoutes } from "./loopback-routes.ts";

const six = parseIp("fd00::5");
const port = { protocol: "tcp", hostPort: 80, ip: six, port: 8080 } as const;

function endpoint(hostIfname: string, ...addresses: readonly string[]): AttachedEndpoint {
  return { hostIfname, addresses: addresses.map(parseIp) } as unknown as AttachedEndpoint;
}

const routes = (published: readonly PublishedPort[], ...endpoints: readonly AttachedEndpoint[]) =>
  loopbackRoutes(published, endpoints).map(entryText);

test("only links whose container is published at ::1 get a route to it", () => {
  const web = endpoint("hd00000000aaaa", "10.1.0.5", "fd00::5");
  const other = endpoint("hd00000001aaaa", "10.1.0.6", "fd00::6");
  const desired = ["route local ::1/128 dev hd00000000aaaa proto 72 scope global metric 1073741824"];
  expect(routes([port], web, other)).toEqual(desired);
  expect(routes([{ ...port, hostIp: loopback6 }], web, other)).toEqual(desired);
  expect(routes([{ ...port, hostIp: parseIp("fd77::1") }], web, other)).toEqual([]);
  expect(routes([{ ...port, ip: parseIp("10.1.0.5") }], web, other)).toEqual([]);
});

test("no two of them share a metric, in any order, even when their hashes collide", () => {
  const a = endpoint("hd0000000aaaaa", "fd00::5");
  const b = endpoint("hd0000000bbbbb", "fd00::5");
  const desired = ["hd0000000aaaaa", "hd0000000bbbbb"].map((link, i) => {
    return `route local ::1/128 dev ${link} proto 72 scope global metric ${1_073_741_824 + i}`;
  });
  expect(routes([port], a, b)).toEqual(desired);
  expect(routes([port], b, a)).toEqual(desired);
});

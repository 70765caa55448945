import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { entryOperation, entryText } from "../entry/table-entry.ts";
import { observe } from "../observed/observed.ts";
import { PathCache } from "../observed/path-cache.ts";
import { serviceRoutes } from "./service-routes.ts";

const ranges = [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")];
const own4 = parseIp("192.0.2.1");
const own6 = parseIp("fd90::1");

test("serviceRoutes() uses an address that the node has as the source; without one, the range is unreachable", () => {
  const self = { underlay: [own4], fabric: [own6] };
  const routes = (...addresses: readonly (typeof own4)[]) =>
    serviceRoutes(
      ranges,
      self,
      addresses.map((ip) => ({ ip })),
    ).map((entry) => (entry.kind === "route" ? [entry.route.type, entry.route.source] : []));
  expect(routes(own4, own6)).toEqual([
    ["local", own4],
    ["local", own6],
  ]);
  expect(routes(own4)).toEqual([
    ["local", own4],
    ["unreachable", undefined],
  ]);
});

test("a route equals the one that the kernel then lists, so that no pass writes it again", async () => {
  const kernel = new MemoryKernel({ clock: new ManualClock() });
  const ip = parseIp("127.0.0.1");
  await kernel.apply([{ op: "address.put", link: "lo", ip, prefix: 8 }]);
  const desired = serviceRoutes([parseCidr("240.0.0.0/16")], { underlay: [ip] }, [{ ip }]);
  await kernel.apply(desired.map((entry) => entryOperation("put", entry)));
  const { entries } = await observe(kernel, { remotes: [] }, new PathCache());
  expect([...entries.values()].map(entryText)).toEqual(desired.map(entryText));
});

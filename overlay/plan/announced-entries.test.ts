import { expect, test } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { localNode as self, webNetwork } from "../../test/fixtures/overlay-nodes.ts";
import { segmentOf } from "../backends/index.ts";
import type { FabricNetwork } from "../desired.ts";
import { announcedEntries } from "./announced-entries.ts";

const block = parseCidr("10.1.0.64/26");
const lan: FabricNetwork = { ...webNetwork, name: "lan", backend: "bridge" };

function routeTypes(foreign: Readonly<Record<string, number>>, hasBridge = false): string[] {
  const routes = new Map(Object.entries(foreign).map(([to, metric]) => [parseCidr(to), metric]));
  const link = hasBridge ? segmentOf(lan, self, 1500)?.bridge : undefined;
  const desired = { announced: [{ cidr: block, metric: 7 }], networks: [lan] };
  return announcedEntries(desired, { foreign: routes }, link ? [{ link, entries: [] }] : []).flatMap(
    (entry) => (entry.kind === "route" && entry.route.to === block ? [entry.route.type] : []),
  );
}

test("an announced block is unreachable first, also beside a default route, a VPN and a learned aggregate", () => {
  expect(routeTypes({ "0.0.0.0/0": 0, "10.0.0.0/8": 0, "10.1.0.0/16": 5000 })).toEqual([
    "unreachable",
    "blackhole",
  ]);
});

test("a block on a bridge is only announced", () => {
  expect(routeTypes({}, true)).toEqual(["blackhole"]);
  expect(routeTypes({ "10.1.0.0/16": 0 })).toEqual(["blackhole"]);
});

import { describe, expect, test } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import type { RoutePath } from "../../kernel/index.ts";
import { localNode, remoteNode, webNetwork } from "../../test/fixtures/overlay-nodes.ts";
import type { NodeDesired, RemoteNode } from "../desired.ts";
import type { TablesObserved } from "../observed/observed.ts";
import { designNode } from "./design.ts";
import { DesignCache } from "./design-cache.ts";

const remote: RemoteNode = { ...remoteNode, prefixes: [{ network: "web", cidr: parseCidr("10.1.2.0/26") }] };
const desired: NodeDesired = {
  self: { ...localNode, blocks: [parseCidr("10.1.1.0/26")] },
  networks: [webNetwork],
  remotes: [remote],
  endpoints: [],
};
const eth0 = {
  index: 2,
  name: "eth0",
  mtu: 1500,
  up: true,
  detail: { kind: "other", type: "device" },
} as const;
const onLink = new Map<Ip, RoutePath>([[parseIp("192.0.2.2"), { linkIndex: 2 }]]);
const observed: TablesObserved = {
  links: [eth0],
  addresses: [{ linkIndex: 2, ip: parseIp("192.0.2.1"), prefix: 24, scope: 0 }],
  entries: new Map(),
  foreign: new Map(),
  hostRouting: { routes: [], familiesWithRules: [] },
  paths: onLink,
  proven: new Set(),
};
const behindRouter = new Map<Ip, RoutePath>([
  [parseIp("192.0.2.2"), { linkIndex: 2, via: parseIp("192.0.2.254") }],
]);

describe("DesignCache", () => {
  test("returns the identical design while its inputs are the same", () => {
    const cache = new DesignCache();
    const first = cache.design(desired, observed);
    expect(cache.design({ ...desired, endpoints: [] }, structuredCloneOf(observed))).toBe(first);
  });

  test.each<[string, Partial<NodeDesired>, Partial<typeof observed>]>([
    ["a remote", { remotes: [] }, {}],
    ["a network", { networks: [] }, {}],
    ["this node", { self: { ...desired.self, underlay: [parseIp("192.0.2.9")] } }, {}],
    ["a path", {}, { paths: behindRouter }],
    ["a proven path", {}, { proven: new Set(["4 n2 web"]) }],
    ["a link", {}, { links: [{ ...eth0, name: "eth1" }] }],
    ["an address", {}, { addresses: [] }],
    ["a foreign rule", {}, { hostRouting: { routes: [], familiesWithRules: [4] } }],
    ["a foreign route", {}, { foreign: new Map([[parseCidr("10.1.2.0/26"), 0]]) }],
  ])("designs again when %s changes", (_what, wanted, seen) => {
    const cache = new DesignCache();
    const before = cache.design(desired, observed);
    const after = cache.design({ ...desired, ...wanted }, { ...observed, ...seen });
    expect(after).toEqual(designNode({ ...desired, ...wanted }, { ...observed, ...seen }));
    expect(after).not.toEqual(before);
  });
});

/** Copies the content to new arrays and maps, except for the paths and proven paths, which compare by identity. */
function structuredCloneOf(of: typeof observed): typeof observed {
  return { ...structuredClone(of), paths: of.paths, proven: of.proven };
}

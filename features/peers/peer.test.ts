import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { newKeyPair, publicKeyOf } from "../../overlay/index.ts";
import { nodeRecord } from "../../test/fixtures/api.ts";
import { ClosedAddresses, poolAddresses } from "./agent/closed-addresses.ts";
import { peerLimits } from "./limits.ts";
import { definePeerSpec, splitEndpoint } from "./peer.ts";
import { currentRoute, defaultRoutes, type FabricRanges, printPeerFile, whyOutdated } from "./peer-file.ts";

const { publicKey, privateKey } = newKeyPair();
const spec = { name: "laptop", network: "shop", via: "h1", publicKey };

test("a definition gets its normal form", () => {
  expect(definePeerSpec({ ...spec, labels: {} })).toEqual(spec);
  const defined = definePeerSpec({ ...spec, labels: { b: "1", a: "" }, expires: "2030-01-31T18:00+02:00" });
  expect(JSON.stringify(defined)).toContain('"labels":{"a":"","b":"1"},"expires":"2030-01-31T16:00:00.000Z"');
  expect(publicKeyOf(privateKey)).toBe(publicKey);
});

test.each([
  [{ name: "Laptop" }, "used in DNS"],
  [{ name: "a.b" }, "used in DNS"],
  [{ publicKey: publicKey.slice(1) }, "public key is not valid"],
  [{ publicKey: `${"A".repeat(43)}=` }, "public key is not valid"],
  [{ expires: "2030-02-31" }, "is no time"],
  [{ expires: "2030-01-31T18:00" }, "is no time"],
  [{ endpoint: "vpn.example.com\nPostUp = id" }, "endpoint"],
  [{ endpoint: "10.0.0.256" }, "endpoint"],
  [{ endpoint: "vpn:65536" }, "endpoint"],
  [{ labels: { "a b": "c" } }, "label"],
  [{ labels: Object.fromEntries(Array.from({ length: 33 }, (_, i) => [`k${i}`, ""])) }, "maximum is 32"],
])("%j is refused", (change, words) => {
  expect(() => definePeerSpec({ ...spec, ...change })).toThrow(words);
});

test.each(["name", "network", "via", "endpoint", "labels"])(
  "a huge %s is an invalid peer, with a short message",
  (field) => {
    const huge = "x".repeat(100_000);
    expect(() => definePeerSpec({ ...spec, [field]: field === "labels" ? { k: huge } : huge })).toThrow(
      expect.objectContaining({ code: "PEER_INVALID", message: expect.stringMatching(/^.{1,200}$/) }),
    );
  },
);

test("an accepted endpoint is one word of a file", async () => {
  expect(splitEndpoint("2001:db8::7")).toEqual({ host: "[2001:db8::7]" });
  expect(splitEndpoint("vpn.example.com:443")).toEqual({ host: "vpn.example.com", port: 443 });
  const text = fc.string({ unit: fc.constantFrom(..."af09:.[]%-#; \n") });
  await fc.assert(
    fc.property(text, (each) => /^([\w.-]+|\[[0-9a-f:.]+\])$/.test(splitEndpoint(each)?.host ?? "x")),
  );
});

const network = (name: string, policy: "open" | "isolated", ...cidrs: readonly string[]) => ({
  name,
  policy,
  pools: cidrs.map((cidr) => ({ cidr: parseCidr(cidr), blockPrefix: 26 })),
});
const ranges: FabricRanges = {
  networks: [
    network("shop", "open", "10.1.0.0/16", "fd01::/64"),
    network("web", "open", "10.2.0.0/16"),
    network("db", "isolated", "10.3.0.0/16"),
  ],
  serviceRanges: [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")],
  serviceAddresses: new Map([["db", [parseIp("240.72.0.9"), parseIp("fd72::9")]]]),
};
const gateway = { node: nodeRecord("h1"), port: 51_874 };
const addresses = [parseIp("10.1.0.5")];

test("a file lists the ranges that the peer can reach in its families, and only a lack makes it outdated", () => {
  const open = currentRoute({ ...spec, endpoint: "vpn" }, addresses, gateway, ranges);
  expect(open).toEqual({ endpoint: "vpn:51874", allowed: ["10.1.0.0/16", "10.2.0.0/16", "240.72.0.0/16"] });
  expect(currentRoute({ ...spec, network: "db" }, addresses, gateway, ranges).allowed).toEqual([
    "10.3.0.0/16",
    "240.72.0.0/16",
  ]);
  const smaller = { ...open, allowed: open.allowed.slice(1) };
  expect(whyOutdated(open, smaller)).toBeUndefined();
  expect(whyOutdated(smaller, open)).toBe("AllowedIPs lacks 10.1.0.0/16");
});

test("a file with its own routes shares none with another file", () => {
  const own = (name: string, all = ranges) =>
    currentRoute({ ...spec, network: name }, addresses, gateway, all, "own").allowed;
  expect(own("db")).toEqual(["10.3.0.0/16", "240.72.0.9/32"]);
  expect(own("web")).toEqual(["10.2.0.0/17", "10.2.128.0/17"]);
  const many = Array.from({ length: peerLimits.peerServiceRoutesMax + 1 }, (_, n) =>
    parseIp(`240.72.0.${n}`),
  );
  expect(own("db", { ...ranges, serviceAddresses: new Map([["db", many]]) })).toEqual([
    "10.3.0.0/16",
    "240.72.0.0/16",
  ]);
});

test("the first network with peers gets all routes, and so does an open one", () => {
  const networks = [
    network("a", "isolated"),
    network("b", "isolated"),
    network("c", "open"),
    network("a", "isolated"),
  ];
  expect(networks.map(defaultRoutes([]))).toEqual(["all", "own", "all", "all"]);
  const earlier = { spec: { ...spec, network: "b" }, issued: { endpoint: "vpn:1", allowed: [] } };
  expect(networks.map(defaultRoutes([earlier]))).toEqual(["own", "all", "all", "own"]);
});

test("by default a file has only keys that the apps accept, and leaves the resolver alone", () => {
  const file = { addresses, gatewayKey: publicKey, endpoint: "vpn:1", allowed: [], dns: parseIp("10.1.0.0") };
  const keys = printPeerFile(file, "none").match(/^\w+(?= =)/gm);
  expect(keys).toEqual([
    "PrivateKey",
    "Address",
    "MTU",
    "PublicKey",
    "Endpoint",
    "AllowedIPs",
    "PersistentKeepalive",
  ]);
});

test("a node's blocks are closed until it has published its addresses, and stay open while its records are missing", () => {
  const hosts = new ClosedAddresses();
  const prefixes = new Map([["h2", [{ network: "shop", cidr: parseCidr("10.1.0.64/26") }]]]);
  const records = poolAddresses.records("h2", [parseIp("10.1.0.64")]);
  const read = (some: readonly unknown[]) => poolAddresses.read(some.map((service) => ({ service })));
  expect(hosts.closed(read(records.slice(0, 1)), prefixes, 5)).toEqual(["10.1.0.64/26"]);
  const planted = records.map((each) => ({ ...each, kind: "" }));
  expect(hosts.closed(read(planted), prefixes, 6)).toEqual(["10.1.0.64/26"]);
  expect([hosts.silentSince(4), hosts.silentSince(5)]).toEqual([[], ["h2"]]);
  expect(hosts.closed(read(records), prefixes, 7)).toEqual(["10.1.0.64/32"]);
  expect(hosts.closed(read([]), prefixes, 8)).toEqual(["10.1.0.64/32"]);
});

/** BIRD itself judges the configurations. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Ip, parseCidr, parseIp, parseIpv4 } from "../base/addr/index.ts";
import { suiteDirectory } from "../test/fixtures/directory.ts";
import { tryRun } from "../test/lab/command.ts";
import { birdConfiguration, type SpeakerDesired } from "./configuration.ts";
import { type BgpPeerSpec, defineBgpPeer } from "./peer.ts";
import { peeringsOf } from "./peering.ts";
import { keepSessionIds } from "./reload.ts";
import { rejectServed } from "./route-marks.ts";

const directory = suiteDirectory();

const place = {
  announced: { table: 7072, protocol: 72 },
  logFile: join(directory, "log"),
  withdrawalFiles: [join(directory, "withdrawal"), join(directory, "lease-ended")] as const,
};
const self = { name: "a", zone: "", underlay: ["10.1.0.2", "fd00::2"].map(parseIp) };
const others = [{ name: "b c", zone: "", underlay: [parseIp("fd00::3")] }];
const isOnLink = (address: Ip) => address.startsWith("10.1.");
const precedence = {
  hostRoutes: ["0.0.0.0/0", "10.1.0.0/24", "10.30.4.0/24", "::/0", "fd00::/64"].map(parseCidr),
  laterRoutes: ["0.0.0.0/0", "10.66.0.0/16", "10.67.0.1/32", "fd66::/48"].map(parseCidr),
  ownBlocks: ["10.30.1.0/26", "10.30.2.0/31", "10.30.3.9/32", "fd30::/122"].map(parseCidr),
  essential: ["192.0.2.1", "2001:db8::1"].map(parseIp),
  pools: [parseCidr("10.30.0.0/16")],
};

function desired(specs: readonly BgpPeerSpec[], change: Partial<SpeakerDesired> = {}): SpeakerDesired {
  const peerings = peeringsOf(specs.map(defineBgpPeer), self, others, isOnLink);
  return {
    routerId: parseIpv4("10.1.0.2"),
    families: [4, 6],
    addresses: [],
    refused: [],
    peerings,
    precedence,
    ...change,
  };
}

function judged(text: string): string {
  const file = join(directory, "conf");
  writeFileSync(file, text);
  const { status, stderr } = tryRun(["bird", "-p", "-c", file], {
    env: { PATH: `${process.env["PATH"]}:/usr/sbin` },
  });
  return status === 0 ? "accepted" : stderr;
}

const tor = { name: "tor1", address: "10.1.0.1", as: 65_000 };
const printable = Array.from({ length: 95 }, (_, i) => String.fromCharCode(32 + i)).filter(
  (each) => each !== '"',
);

describe("BIRD accepts the configuration of", () => {
  test.each<[string, readonly BgpPeerSpec[], Partial<SpeakerDesired>]>([
    ["a router on the link", [tor], {}],
    ["a router behind another, with BFD", [{ ...tor, address: "192.0.2.1", bfd: true }], {}],
    ["a cloud's router with a link-local address", [{ ...tor, address: "169.254.10.2" }], {}],
    [
      "a host without routes",
      [tor],
      { precedence: { hostRoutes: [], laterRoutes: [], ownBlocks: [], essential: [], pools: [] } },
    ],
    [
      "a router that dictates the hold time and the TTL",
      [{ ...tor, holdTimeSeconds: 90, ttlSecurity: true }],
      {},
    ],
    ["a route reflector", [{ ...tor, as: 64_512, bfd: true }], {}],
    ["a mesh", [{ name: "mesh", bfd: true }], {}],
    [
      "peers whose names are words of BIRD",
      ["bgp", "dead", "1.2.3.4", "x_-."].map((name, i) => ({ ...tor, name, address: `10.1.0.${i + 10}` })),
      {},
    ],
    [
      "passwords with every allowed character",
      [
        { ...tor, password: printable.slice(0, 80).join("") },
        { ...tor, name: "tor2", address: "10.1.0.9", password: printable.slice(20).join("") },
      ],
      {},
    ],
    ["a kernel without IPv6", [tor], { families: [4] }],
    [
      "pools that are not learned",
      [tor],
      { refused: ["10.9.0.0/16", "10.8.0.0/16", "fd09::/64"].map(parseCidr) },
    ],
  ])("%s", (_, specs, change) => {
    expect(judged(birdConfiguration(desired(specs, change), place))).toBe("accepted");
  });
});

test("BIRD accepts next hops of Heddle's choice, and the withdrawal of public addresses", () => {
  const overrides = [
    { peer: tor.address, family: 6, address: parseIp("fd00::2") },
    { peer: tor.address, family: 4, address: undefined },
  ] as const;
  writeFileSync(place.withdrawalFiles[0], rejectServed);
  writeFileSync(place.withdrawalFiles[1], "reject;");
  expect(judged(birdConfiguration(desired([tor]), place, overrides))).toBe("accepted");
});

test("a session keeps its name in BIRD when its peer is renamed, also if another peer takes the old name", () => {
  const previous = birdConfiguration(desired([tor]), place);
  const { peerings } = desired([
    { ...tor, address: "10.1.0.9" },
    { ...tor, name: "tor2" },
  ]);
  expect(keepSessionIds(peerings, previous).map(({ address, id }) => `${address} ${id}`)).toEqual([
    "10.1.0.9 peer.tor1.2",
    "10.1.0.1 peer.tor1",
  ]);
});

describe("birdConfiguration()", () => {
  test("is the same text whatever the order of the input", () => {
    const specs = [tor, { ...tor, name: "tor2", address: "10.1.0.9" }];
    const pools = ["10.9.0.0/16", "10.8.0.0/16"].map(parseCidr);
    expect(birdConfiguration(desired(specs.toReversed(), { refused: pools.toReversed() }), place)).toBe(
      birdConfiguration(desired(specs, { refused: pools }), place),
    );
  });
});

import { describe, expect, test } from "vitest";
import { parseCidr, parseIp, parseMac } from "../../../base/addr/index.ts";
import { hostInterfaceName } from "../../../overlay/index.ts";
import type { Endpoint } from "../../../plugins/index.ts";
import { type HostFacts, leftovers } from "./leftovers.ts";

const request = {
  containerId: "c1",
  ifname: "eth0",
  network: "web",
  origin: { plugin: "cni", name: "web" },
  form: { kind: "interface", netns: "/run/netns/c1" },
  addresses: [],
} as const;
const hostIfname = hostInterfaceName("c1", "eth0");
const attached: Endpoint = {
  phase: "attached",
  request,
  createdAtMs: 0,
  addresses: [{ ip: parseIp("10.1.0.5"), pool: parseCidr("10.1.0.0/16") }],
  link: {
    containerId: "c1",
    ifname: "eth0",
    netns: "/run/netns/c1",
    hostIfname,
    mac: parseMac("02:00:00:00:00:01"),
    hostMac: parseMac("02:00:00:00:00:02"),
    mtu: 1450,
    addresses: [parseIp("10.1.0.5")],
    gateways: [],
  },
};
const alive: HostFacts = {
  isLeased: () => true,
  linkNames: new Set([hostIfname]),
  isOfEarlierBoot: () => false,
  netnsExists: () => true,
};
const rebooted = { isOfEarlierBoot: () => true, linkNames: new Set<string>() };

function addressesOnly(more: Partial<Endpoint["request"]> = {}): Endpoint {
  const form = { kind: "addresses" } as const;
  return { phase: "attached", request: { ...request, form, ...more }, createdAtMs: 0, addresses: [] };
}

describe("leftovers()", () => {
  test.each<[string, Endpoint, Partial<HostFacts>, number]>([
    ["keeps a running container", attached, {}, 0],
    [
      "keeps one whose link was lost, because the overlay or a repeated ADD repairs it",
      attached,
      { linkNames: new Set() },
      0,
    ],
    ["keeps one whose namespace has a new path", attached, { netnsExists: () => false }, 0],
    [
      "returns one whose namespace and link are gone",
      attached,
      { netnsExists: () => false, linkNames: new Set() },
      1,
    ],
    ["returns one whose lease ended with an earlier node lease", attached, { isLeased: () => false }, 1],
    [
      "keeps an interrupted attach, which the runtime retries or deletes",
      { phase: "attaching", request, createdAtMs: 0 },
      {},
      0,
    ],
    ["returns one of an earlier boot, although its path exists again", attached, rebooted, 1],
    [
      "returns an interrupted attach of an earlier boot",
      { phase: "attaching", request, createdAtMs: 0 },
      rebooted,
      1,
    ],
    ["keeps one with another boot id whose link exists", attached, { isOfEarlierBoot: () => true }, 0],
    ["keeps the address of a container of another plugin", addressesOnly(), { linkNames: new Set() }, 0],
    ["returns that address after a reboot", addressesOnly(), rebooted, 1],
    [
      "keeps the gateway of that plugin through a reboot",
      addressesOnly({ containerId: ".gateway" }),
      rebooted,
      0,
    ],
    [
      "keeps a peer through a reboot",
      addressesOnly({ origin: { plugin: "peer", name: "laptop" } }),
      rebooted,
      0,
    ],
  ])("%s", (_what, endpoint, changed, count) => {
    expect(leftovers([endpoint], { ...alive, ...changed })).toHaveLength(count);
  });
});

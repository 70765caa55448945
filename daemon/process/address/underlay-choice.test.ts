/** The selected underlay address after changes of a host's network. */
import { describe, expect, test } from "vitest";
import { type Family, type Ip, parseCidr, parseIp } from "../../../base/addr/index.ts";
import type { Address, Link, Route } from "../../../kernel/index.ts";
import { chooseUnderlay, type HostNetwork } from "./underlay-choice.ts";

interface Card {
  readonly name: string;
  /** Physical links have no kind. */
  readonly kind?: "bridge" | "tun" | "heddle";
  readonly has: readonly string[];
  /** Gateway and metric of a default route. */
  readonly gateway?: readonly [via: string, metric?: number];
}

const lo: Card = { name: "lo", has: ["127.0.0.1/8", "::1/128"] };

/** Returns a host with these interfaces; the kernel uses the default route with the lowest metric. */
function host(...cards: readonly Card[]): HostNetwork {
  const all = [lo, ...cards];
  const links = all.map(({ name, kind }, i): Link => {
    const base = { index: i + 1, name, mtu: 1500, up: true };
    if (kind === "bridge") return { ...base, detail: { kind } };
    if (kind === "heddle") return { ...base, alias: "heddle:vxlan", detail: { kind: "other", type: "" } };
    return { ...base, detail: { kind: "other", type: kind ?? "" } };
  });
  const addresses = all.flatMap(({ has }, i) =>
    has.map((text): Address => {
      const [ip = "", prefix] = text.split("/");
      return { linkIndex: i + 1, ip: parseIp(ip), prefix: Number(prefix), scope: 0 };
    }),
  );
  const routes = all.flatMap(({ gateway }, i): Route[] => {
    if (!gateway) return [];
    const [via, metric = 0] = gateway;
    const to = parseCidr(via.includes(":") ? "::/0" : "0.0.0.0/0");
    return [{ to, type: "unicast", linkIndex: i + 1, via: parseIp(via), metric, protocol: 3, table: 254 }];
  });
  const pathOf = (family: Family) => {
    const isOf = (text: string) => text.includes(":") === (family === 6);
    const [route] = routes.filter(({ to }) => isOf(to)).toSorted((a, b) => (a.metric ?? 0) - (b.metric ?? 0));
    const source = addresses.find(({ linkIndex, ip }) => linkIndex === route?.linkIndex && isOf(ip))?.ip;
    return route?.linkIndex && source ? { [family]: { linkIndex: route.linkIndex, source } } : {};
  };
  return { links, addresses, routes, paths: { ...pathOf(4), ...pathOf(6) } };
}

const eth0: Card = { name: "eth0", has: ["192.0.2.10/24"], gateway: ["192.0.2.1"] };

describe("chooseUnderlay()", () => {
  test("returns the address of the link with the default route", () => {
    expect(chooseUnderlay(host({ name: "eth1", has: ["10.0.0.1/24"] }, eth0), [])).toEqual({
      addresses: ["192.0.2.10"],
      isGuess: false,
    });
  });

  test("returns the lasting address beside a temporary one that the kernel prefers", () => {
    const has = ["2001:db8::bad/64", "fe80::1/64", "fd00::10/64", "2001:db8::10/64"];
    const given = host({ name: "eth0", has, gateway: ["fe80::2"] });
    const addresses = given.addresses.map((each) =>
      each.ip === "2001:db8::bad" ? { ...each, isUnstable: true as const } : each,
    );
    expect(chooseUnderlay({ ...given, addresses }, []).addresses).toEqual(["2001:db8::10"]);
  });

  test("returns no address of the default route if the servers are on a link with only IPv6", () => {
    const given = host(eth0, { name: "eth1", has: ["fd00::10/64"] });
    expect(chooseUnderlay({ ...given, sources: [parseIp("fd00::10")] }, []).addresses).toEqual(["fd00::10"]);
  });

  const both: Card = { name: "eth0", has: ["192.0.2.10/24", "2001:db8::10/64"], gateway: ["192.0.2.1"] };
  const cases: readonly (readonly [string, HostNetwork, readonly string[], readonly string[]])[] = [
    [
      "follows a lease with a new address",
      host({ ...eth0, has: ["192.0.2.20/24"] }),
      ["192.0.2.10"],
      ["192.0.2.20"],
    ],
    [
      "keeps the old address while it exists",
      host({ ...eth0, has: ["192.0.2.20/24", "192.0.2.10/24"] }),
      ["192.0.2.10"],
      ["192.0.2.10"],
    ],
    [
      "follows the default route to another uplink",
      host({ name: "eth0", has: ["192.0.2.10/24"] }, { ...eth0, name: "eth1", has: ["198.51.100.10/24"] }),
      ["192.0.2.10"],
      ["198.51.100.10"],
    ],
    [
      "follows the lowest metric of several uplinks",
      host(
        { ...eth0, gateway: ["192.0.2.1", 200] },
        { name: "eth1", has: ["198.51.100.10/24"], gateway: ["198.51.100.1", 100] },
      ),
      ["192.0.2.10"],
      ["198.51.100.10"],
    ],
    [
      "does not follow a VPN that takes over the default route",
      host(
        { ...eth0, gateway: ["192.0.2.1", 100] },
        { name: "tun0", kind: "tun", has: ["10.8.0.6/24"], gateway: ["10.8.0.1", 50] },
      ),
      [],
      ["192.0.2.10"],
    ],
    [
      "uses a tunnel if there is no other default route",
      host({ name: "tun0", kind: "tun", has: ["10.8.0.6/24"], gateway: ["10.8.0.1"] }),
      [],
      ["10.8.0.6"],
    ],
    [
      "keeps the current address while the default route is missing",
      host({ name: "eth1", has: ["10.0.0.1/24"] }, { name: "eth0", has: ["192.0.2.10/24"] }),
      ["192.0.2.10"],
      ["192.0.2.10"],
    ],
    [
      "keeps an IPv6 address whose router is silent",
      host(both),
      ["192.0.2.10", "2001:db8::10"],
      ["192.0.2.10", "2001:db8::10"],
    ],
    [
      "avoids Heddle's own address, and if possible that of a container bridge, without a default route",
      host(
        { name: "heddle0", kind: "heddle", has: ["10.143.64.1/32"] },
        { name: "docker0", kind: "bridge", has: ["172.17.0.1/16"] },
        { name: "eth0", has: ["192.0.2.10/24"] },
      ),
      [],
      ["192.0.2.10"],
    ],
    [
      "does not adopt the address of Docker's bridge when the host has lost its own",
      host({ name: "docker0", kind: "bridge", has: ["172.17.0.1/16"] }, { name: "eth0", has: [] }),
      ["192.0.2.10"],
      [],
    ],
    ["returns nothing on a host with only loopback", host(), ["127.0.0.1"], []],
  ];
  test.each(cases)("%s", (_, network, current, expected) => {
    expect(chooseUnderlay(network, current as readonly Ip[]).addresses).toEqual(expected);
  });

  test("returns an address on loopback if the kernel uses it as source, as on hosts that run BGP", () => {
    const network = host({ name: "eth0", has: [], gateway: ["192.0.2.1"] });
    const source = parseIp("10.0.0.5");
    const addresses = [...network.addresses, { linkIndex: 1, ip: source, prefix: 32, scope: 0 }];
    expect(
      chooseUnderlay({ ...network, addresses, paths: { 4: { linkIndex: 2, source } } }, []).addresses,
    ).toEqual([source]);
  });
});

/** Checks that a new fabric uses no range that is already in use. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Cidr, cidrFromIp, cidrOverlaps, ipFromBytes, parseCidr } from "../../base/addr/index.ts";
import { drawPool, familiesToDraw, isDefaultRoute, type UsedRange } from "./pool-draw.ts";

const first = () => 0;
const routes = (...cidrs: readonly string[]): UsedRange[] =>
  cidrs.map((cidr) => ({ cidr: parseCidr(cidr), kind: "route", use: cidr }));
/** All pools that can be drawn beside these routes. */
const choices = (...cidrs: readonly string[]) => {
  const used = routes(...cidrs);
  const found = new Set<Cidr | undefined>();
  for (let i = 0; i < 2000; i++) found.add(drawPool(used, (count) => Math.floor((i / 2000) * count)));
  return [...found];
};

describe("drawPool()", () => {
  test("returns a /18 of 10.0.0.0/8 on a host with only a default route", () => {
    expect(drawPool(routes("0.0.0.0/0", "192.168.1.0/24"), first)).toBe("10.112.64.0/18");
  });

  test("avoids the range of Alibaba's metadata service and Tailscale's name server", () => {
    const used = routes("10.0.0.0/8", "172.16.0.0/12", "100.64.0.0/11", "100.96.0.0/14");
    expect(drawPool(used, first)).toBe("100.101.64.0/18");
  });

  test("has hundreds of candidates, so that two fabrics rarely choose the same pool", () => {
    expect(choices().length).toBeGreaterThan(300);
  });

  test.each([
    ["Kubernetes' services", "10.96.0.0/12"],
    ["flannel", "10.244.0.0/16"],
    ["OpenShift", "10.128.0.0/14"],
    ["k3s", "10.42.0.0/15"],
    ["podman", "10.88.0.0/15"],
    ["Docker", "172.17.0.0/16"],
    ["libvirt", "192.168.122.0/24"],
    ["Google's first automatic subnet", "10.128.0.0/20"],
    ["examples of our own pages", "10.50.0.0/16"],
  ])("never returns a range of %s", (_, range) => {
    expect(choices().filter((pool) => pool && cidrOverlaps(pool, parseCidr(range)))).toEqual([]);
  });

  test.each([
    ["a VPN route over 10.0.0.0/8", ["10.0.0.0/8"], /^172\./],
    ["VPN routes over all private ranges", ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"], /^100\./],
    ["a default route written in parts", ["0.0.0.0/1", "128.0.0.0/1"], /^10\./],
  ])("goes elsewhere on a host with %s", (_, cidrs, expected) => {
    expect(drawPool(routes(...cidrs), first)).toMatch(expected);
  });

  test("returns nothing where routes lead to every range", () => {
    expect(drawPool(routes("10.0.0.0/8", "172.16.0.0/12", "100.64.0.0/10"), first)).toBeUndefined();
  });

  test("returns no pool that overlaps any route or address in use", async () => {
    const block = fc
      .tuple(fc.constantFrom(10, 172, 100), fc.nat(255), fc.nat(255), fc.integer({ min: 0, max: 32 }))
      .map(([a, b, c, prefix]) => cidrFromIp(ipFromBytes(Uint8Array.of(a, b, c, 0)), prefix));
    await fc.assert(
      fc.property(
        fc.array(block, { maxLength: 60 }),
        fc.double({ min: 0, max: 0.999, noNaN: true }),
        (cidrs, at) => {
          const pool = drawPool(routes(...cidrs), (count) => Math.floor(at * count));
          if (pool === undefined) return;
          expect(cidrs.filter((cidr) => !isDefaultRoute(cidr) && cidrOverlaps(cidr, pool))).toEqual([]);
        },
      ),
    );
  });
});

test.each([
  [{}, [4, 6]],
  [{ docker: true }, [4]],
  [{ swarm: true }, [4]],
  [{ docker: true, ipv6: true }, [4, 6]],
  [{ ipv6: false }, [4]],
  [{ pools: [{ cidr: "10.0.0.0/24" }] }, []],
  [{ pools: [{ cidr: "10.0.0.0/24" }], ipv6: true }, [6]],
])("a network with %j gets pools of the families %j", (spec, families) => {
  expect(familiesToDraw({ pools: [], ...spec })).toEqual(families);
});

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import {
  type Cidr,
  cidrFromIp,
  cidrOverlaps,
  ipFromBigInt,
  parseCidr,
  parseIp,
} from "../../base/addr/index.ts";
import { suiteDirectory } from "../../test/fixtures/directory.ts";
import { canonicalTable, changeTable, replaceTable } from "../../test/fixtures/nft-objects.ts";
import { dualStackNetwork as web } from "../../test/fixtures/overlay-nodes.ts";
import { requireSandbox } from "../../test/world.ts";
import { backendNames } from "../backends/index.ts";
import type { FabricNetwork } from "../desired.ts";
import { nodeTable, type TableInput } from "./ruleset.ts";
import { frameTable } from "./segment.ts";
import type { NftObject } from "./syntax.ts";

requireSandbox();
const directory = suiteDirectory();

const self = { underlay: [parseIp("10.1.0.7")], vxlanPort: 4789, wireguard: { link: "heddlewg0" } };

function desiredTable(networks: TableInput["networks"], published: TableInput["published"] = []) {
  return nodeTable({
    self,
    networks,
    published,
    sharedLinks: ["eth0"],
    pathProbes: { node: "n1", readsAnswers: true },
  });
}

function nft(commands: readonly unknown[]): void {
  const file = join(directory, "ruleset.json");
  writeFileSync(file, JSON.stringify({ nftables: commands }));
  const result = spawnSync("nft", ["-j", "-f", file], { encoding: "utf8" });
  expect(result.stderr).toBe("");
}

function listed(family = "inet"): unknown[] {
  const result = spawnSync("nft", ["-j", "list", "table", family, "heddle"], { encoding: "utf8" });
  return JSON.parse(result.stdout).nftables;
}

/** Changes the table that the previous case has left. */
function change(desired: readonly NftObject[]): void {
  const commands = changeTable(listed(), desired);
  expect(commands).toBeDefined();
  for (const step of commands ?? []) nft(step);
}

function areDisjoint(pools: readonly Cidr[]): boolean {
  return pools.every((pool, i) => pools.slice(i + 1).every((other) => !cidrOverlaps(pool, other)));
}

describe("nodeTable", () => {
  beforeEach(() => nft(replaceTable(desiredTable([web]))));

  test("gives packets from a container's pool the address of the node when they leave the fabric", () => {
    nft(replaceTable(desiredTable([web])));
    const { stdout } = spawnSync("nft", ["list", "table", "inet", "heddle"], { encoding: "utf8" });
    expect(stdout).toMatch(/set masquerade4 \{[^}]*10\.1\.0\.0\/16/);
    expect(stdout).toContain("ip saddr @masquerade4 ip daddr != @pools4 masquerade");
  });

  test("equals the table that nft lists after loading it, for any pools of a fabric", async () => {
    const pool4 = fc
      .tuple(fc.bigInt(0n, 0xffffffffn), fc.integer({ min: 4, max: 32 }))
      .map(([n, prefix]) => cidrFromIp(ipFromBigInt(4, n), prefix));
    const pool6 = fc
      .tuple(fc.bigInt(0n, (1n << 128n) - 1n), fc.integer({ min: 4, max: 128 }))
      .map(([n, prefix]) => cidrFromIp(ipFromBigInt(6, n), prefix));
    const network = fc.record({
      pools: fc.array(fc.oneof(pool4, pool6), { maxLength: 3 }),
      masquerade: fc.boolean(),
      backend: fc.constantFrom(...backendNames),
      policy: fc.constantFrom("isolated", "open", "internal"),
    });
    // No two pools of a fabric overlap (ipam/plan/network.ts), and nft refuses sets where they do.
    const networks = fc
      .array(network, { maxLength: 3 })
      .filter((parts) => areDisjoint(parts.flatMap(({ pools }) => pools)));
    await fc.assert(
      fc.property(networks, (parts) => {
        const desired = desiredTable(parts.map((part, i) => ({ ...web, name: `n${i}`, ...part })));
        change(desired);
        expect(canonicalTable(listed())).toBe(canonicalTable(desired));
      }),
      { numRuns: 40 },
    );
  });

  test("equals the table that nft lists after loading it, for any published ports", async () => {
    const port = fc.integer({ min: 1, max: 65_535 });
    const published = fc.array(
      fc.record(
        {
          protocol: fc.constantFrom("tcp", "udp", "sctp"),
          hostIp: fc.constantFrom(parseIp("127.0.0.1"), parseIp("192.0.2.1")),
          hostPort: port,
          ip: fc.constantFrom(parseIp("10.1.0.1"), parseIp("10.1.0.2")),
          port,
        },
        { requiredKeys: ["protocol", "hostPort", "ip", "port"] },
      ),
      { maxLength: 4 },
    );
    const sixth = { protocol: "tcp", hostPort: 80, ip: parseIp("fd00:1::1"), port: 8080 } as const;
    await fc.assert(
      fc.property(published, (ports) => {
        const desired = desiredTable([web], [...ports, { ...sixth, hostIp: parseIp("::1") }, sixth]);
        change(desired);
        expect(canonicalTable(listed())).toBe(canonicalTable(desired));
      }),
      { numRuns: 20 },
    );
  });

  test("is the same after the ruleset was saved as text and loaded again, with every feature in use", () => {
    const networks = backendNames.map((backend, i): FabricNetwork => {
      const pools = [parseCidr(`10.${i}.0.0/16`), parseCidr(`fd00:${i}::/32`)];
      const policy = (["open", "internal", "isolated"] as const)[i % 3] ?? "open";
      return {
        name: backend,
        pools,
        backend,
        masquerade: i % 2 === 1,
        policy,
        ...(i < 3 && { separate: true }),
      };
    });
    const ips = [parseIp("10.1.0.1"), parseIp("fd00:1::1")];
    const packets = nodeTable({
      self,
      networks,
      published: ips.map((ip) => ({ protocol: "tcp", hostPort: 80, ip, port: 8080 })),
      serviceRanges: [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")],
      tunnelPorts: { own: [443], reserved: [8472], endpoints: ips.map((ip) => ({ ip, port: 443 })) },
      sharedLinks: ["eth0", "eth1"],
      uplinks: ["eth0", "br0"],
      routedPools: [parseCidr("10.2.0.0/16")],
      poolGuards: [
        { kind: "filter", family: 4, pools: [parseCidr("10.1.0.0/16")], gateways: [parseIp("192.0.2.254")] },
        { kind: "filter", family: 6, pools: [parseCidr("fd00:1::/32")], gateways: [parseIp("fe80::1")] },
      ],
    });
    const frames = frameTable(networks);
    nft([...replaceTable(packets), ...replaceTable(frames, "bridge")]);
    const file = join(directory, "saved.nft");
    writeFileSync(file, `flush ruleset\n${spawnSync("nft", ["list", "ruleset"]).stdout}`);
    expect(spawnSync("nft", ["-f", file], { encoding: "utf8" }).stderr).toBe("");
    expect(canonicalTable(listed())).toBe(canonicalTable(packets));
    expect(canonicalTable(listed("bridge"))).toBe(canonicalTable(frames));
    nft(replaceTable([], "bridge"));
  });

  test.each([
    ["a pool", [{ ...web, pools: [parseCidr("10.2.0.0/16")] }]],
    ["masquerading", [{ ...web, masquerade: false }]],
    ["the policy", [{ ...web, policy: "internal" }] as const],
  ])("differs when %s does", (_what, networks) => {
    expect(canonicalTable(desiredTable(networks))).not.toBe(canonicalTable(desiredTable([web])));
  });

  test("differs from a table where somebody removed a rule or added one", () => {
    const desired = desiredTable([web]);
    nft(replaceTable(desired));
    spawnSync("nft", ["add", "rule", "inet", "heddle", "antispoof", "accept"]);
    expect(canonicalTable(listed())).not.toBe(canonicalTable(desired));
  });

  test("publishes a port without touching a set or a chain that filters", () => {
    const port = { protocol: "tcp", hostPort: 80, ip: parseIp("10.1.0.1"), port: 8080 } as const;
    const commands = changeTable(listed(), desiredTable([web], [port]));
    const names = JSON.stringify(commands).matchAll(/"(?:name|chain)":"(\w+)"/g);
    const maps = ["at_ip", "at_port", "any_ip", "any_port"].map((each) => `published4_${each}`);
    expect(new Set(names.map(([, name]) => name))).toEqual(
      new Set(["source_nat", "publish", "publish_local", "hairpins4", ...maps]),
    );
  });

  test("gives a port that two containers have to the earlier one, also at a single address", () => {
    const first = { protocol: "tcp", hostPort: 80, ip: parseIp("10.1.0.1"), port: 8080 } as const;
    const later = { ...first, port: 9090 };
    const published = [first, later, { ...later, hostIp: parseIp("192.0.2.1") }];
    expect(desiredTable([web], published)).toEqual(desiredTable([web], [first]));
  });

  test.each([
    "add table inet heddle { flags dormant; }",
    "add chain inet heddle antispoof { policy drop; }",
    "add counter inet heddle other",
  ])("cannot be changed in place after: %s", (command) => {
    spawnSync("nft", [command]);
    expect(changeTable(listed(), desiredTable([web]))).toBeUndefined();
  });

  test("can be deleted as a whole, and repeatedly", () => {
    nft(replaceTable(desiredTable([web])));
    nft(replaceTable([]));
    nft(replaceTable([]));
    expect(spawnSync("nft", ["list", "tables"], { encoding: "utf8" }).stdout).toBe("");
  });
});

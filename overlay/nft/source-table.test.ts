import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { dualStackNetwork } from "../../test/fixtures/overlay-nodes.ts";
import { backendNames } from "../backends/index.ts";
import type { FabricNetwork } from "../desired.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { nodeTable } from "./ruleset.ts";
import { type Stage, sourceScopes } from "./source-scope.ts";
import { nearby } from "./source-shortcuts.ts";
import { type IngressPath, sourceTable } from "./source-table.ts";
import { tunnelLinks } from "./syntax.ts";

test("the security model prints the source table", () => {
  const page = readFileSync(new URL("../../docs/concepts/security.md", import.meta.url), "utf8");
  const printed = /^\| row +\| way.*\n.*\n((?:\|.*\n)+)/m.exec(page)?.[1] ?? "";
  const rows = sourceTable.map(
    ({ name, paths, from, to, verdict }) =>
      `| \`${name}\` | ${paths.join(", ")} | ${from.text} | ${to.text} | ${verdict} |\n`,
  );
  expect(printed.replaceAll(/ +/g, " ")).toBe(rows.join(""));
});

test("each row with a stage has rules in a fabric that uses every feature", () => {
  const networks = backendNames.map(
    (backend, i): FabricNetwork => ({
      name: backend,
      pools: [parseCidr(`10.${i}.0.0/16`), parseCidr(`fd00:${i}::/64`)],
      backend,
      masquerade: i > 0,
      policy: i === 1 ? "internal" : "open",
    }),
  );
  const self = { underlay: [parseIp("192.0.2.1")], vxlanPort: 4789, wireguard: { link: "heddlewg0" } };
  const rules = JSON.stringify(
    nodeTable({
      self,
      networks,
      serviceRanges: [parseCidr("240.72.0.0/16")],
      sharedPools: [parseCidr("10.2.0.0/16")],
    }),
  );
  const withRules = sourceTable.filter(({ name }) => rules.includes(`"comment":"${name}"`));
  expect(withRules).toEqual(sourceTable.filter(({ stages }) => stages.length > 0));
});

test("the shortcuts skip no row that refuses their packets", () => {
  const rowsOf = (stage: Stage, path: IngressPath = "underlay") =>
    sourceTable.filter(({ stages, paths }) => stages.includes(stage) && paths.includes(path));
  expect(rowsOf("forward", "WireGuard").map(({ name }) => name)).toEqual(["probe-address", "own-address"]);
  expect([rowsOf("translated", "container link"), rowsOf("translated", "bridge")]).toEqual([[], []]);
  expect(tunnelLinks[0]).toBe(hostPrefix[0]);
  expect(rowsOf("input").map(({ name }) => name)).toEqual(["pool-port"]);
  expect(rowsOf("translated")[0]).toMatchObject({ name: "outside", verdict: "pass" });
});

test.each([
  ["10.77.1.1", [{ prefix: { addr: "10.64.0.0", len: 11 } }]],
  ["10.100.0.7", []],
])("the sources that take the shortcut of a node at %s are in no pool", (ip, blocks) => {
  const self = { underlay: [parseIp(ip)], vxlanPort: 4789 };
  const networks = [{ ...dualStackNetwork, pools: [parseCidr("10.100.0.0/16")] }];
  expect(nearby(sourceScopes({ self, networks }, "translated"), "saddr")).toMatchObject(
    blocks.map((right) => ({ match: { right } })),
  );
});

/** Only the keeper (overlay/tables) changes Heddle's nftables tables, and only their declarations spell their names. */
import { expect, test } from "vitest";
import { tablePath } from "../../overlay/index.ts";
import { ownTables } from "../fixtures/nft-tables.ts";
import { nftTables } from "../reference/source-names.ts";
import { productFiles } from "./source-files.ts";

const files = productFiles().map(({ path, text }) => ({
  path,
  code: text.replace(/^\s*(?:\/?\*|\/\/).*$/gm, ""),
}));

function filesWith(pattern: RegExp): readonly string[] {
  return files
    .filter(({ path, code }) => !path.startsWith("kernel/") && pattern.test(code))
    .map(({ path }) => path);
}

test("only the keeper runs commands of nftables, apart from the removal of Heddle's chain from iptables", () => {
  expect(filesWith(/\bnftApply\b/)).toEqual([
    "overlay/reconcile/docker-filter.ts",
    "overlay/tables/table-keeper.ts",
  ]);
});

test("only the keeper renews elements, apart from the node lease, which must wait for nothing", () => {
  expect(filesWith(/\bnftRenewElements\b/)).toEqual([
    "overlay/reconcile/lease-timer.ts",
    "overlay/tables/table-keeper.ts",
  ]);
});

test("the name of a table stands only in its declaration", () => {
  const names = ownTables.map(({ name }) => name).filter((name) => name !== "heddle");
  const others = filesWith(new RegExp(`\\b(?:${names.join("|")})\\b`)).filter(
    (path) => !path.endsWith("/declared.ts"),
  );
  expect(others).toEqual(["overlay/tables/names.ts"]);
});

test("each declared table belongs to one part of the agent, so that a purge removes it", () => {
  expect(new Set(ownTables.map(({ name }) => name))).toEqual(new Set(nftTables()));
  expect(new Set(ownTables.map(tablePath)).size).toBe(ownTables.length);
});

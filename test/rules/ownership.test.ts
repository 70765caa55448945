/**
 * A new kind of record, or a new table of nftables, needs a row of features/tenants/ownership.ts, which a feature names in its `declared.ts`.
 * This reads the keys that the
 * source names; test/long/tenant-restore.test.ts also compares the table with the store of a running fabric.
 */
import { expect, test } from "vitest";
import { type OwnedKind, ownedKinds } from "../../features/tenants/ownership.ts";
import { ownTables } from "../fixtures/nft-tables.ts";
import { declaredKeys, hasOwner, ownedKeys } from "../fixtures/owned-keys.ts";
import { productFiles } from "./source-files.ts";

/** Texts that look like keys: the store's own prefix, a name of a view, an owner of public addresses, and a range that is always empty. */
const noRecords = ["heddle/", "keys/", "service/", "no-keys/", "guests/", "visits/"];

const files = productFiles().filter(({ path }) => path !== "features/tenants/ownership.ts");

/** Returns the keys and prefixes that constants and members hold, also those that extend another constant of their file. */
function keysIn(text: string): string[] {
  const named =
    /\b(\w*(?:[pP]refix|[kK]ey)|root)(?: =|:) ["`](?:\$\{(\w+)\}([a-z][a-z/-]*)|([a-z][a-z-]*\/[a-z/-]*))/g;
  const values = new Map<string, string>();
  const keys = [...text.matchAll(named)].flatMap(([, name = "", parent, rest, whole]) => {
    const value = whole ?? (values.has(parent ?? "") ? `${values.get(parent ?? "")}${rest}` : undefined);
    if (value !== undefined) values.set(name, value);
    return value ?? [];
  });
  return [...keys, ...text.matchAll(/["`](ipam\/[a-z-]+\/?)["`$]/g).map(([, key = ""]) => key)];
}

test("every kind of record has a row in the table of ownership", () => {
  const isParent = (key: string) => key.endsWith("/") && ownedKeys.some((listed) => listed.startsWith(key));
  const unowned = files.flatMap(({ path, text }) =>
    keysIn(text)
      .filter((key) => !hasOwner(key) && !isParent(key) && !noRecords.includes(key))
      .map((key) => `${path}: ${key}`),
  );
  expect(unowned).toEqual([]);
});

test("the search for keys finds a new kind, also below an existing prefix", () => {
  const text = `const linksPrefix = "federation/";\nexport const notesPrefix = \`\${linksPrefix}notes/\`;`;
  expect(keysIn(text)).toEqual(["federation/", "federation/notes/"]);
  expect(hasOwner("federation/notes/")).toBe(false);
});

test("every kind of holdings in the table has its reader for the removal of a tenant", () => {
  const text = files.find(({ path }) => path === "features/tenants/server/holdings.ts")?.text ?? "";
  const read = [...text.matchAll(/\bkind\(\s*"([^"]+)"/g)].map(([, title]) => title);
  expect(read.toSorted()).toEqual(ownedKinds.flatMap(({ holdings = [] }: OwnedKind) => holdings).toSorted());
});

test("every declared table of nftables and every declared key has a row in the table of ownership", () => {
  const rows: readonly string[] = ownedKinds.map(({ what }) => what);
  expect(ownTables.filter(({ holds }) => !rows.includes(holds))).toEqual([]);
  expect(declaredKeys.filter(([row]) => !rows.includes(row))).toEqual([]);
});

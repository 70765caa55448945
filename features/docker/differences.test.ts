import { expect, test } from "vitest";
import type { ContainerFacts } from "../../plugins/index.ts";
import { differenceRows } from "./differences.ts";

const containers = [
  { name: "web", labels: {}, attachments: [{ network: "shop", addresses: [], names: [] }] },
  { name: "bridged", labels: {}, attachments: [] },
] as unknown as ContainerFacts[];

test.each([
  ["27.5.1", false],
  ["28.0.0", true],
  ["28.5.2", true],
  ["29.0.4", true],
  ["29.1.0", false],
  ["", false],
])("differenceRows() names the mapped host names of Docker %j: %s", (dockerVersion, isAffected) => {
  const surroundings = { spansHosts: () => false, published: () => [], elsewhere: () => [] };
  const rows = differenceRows(containers, { ...surroundings, engine: { dockerVersion } });
  expect(rows.map(({ summary }) => summary)).toEqual(
    isAffected ? [expect.stringMatching(/: web; upgrade Docker to 29\.1 or later$/)] : [],
  );
});

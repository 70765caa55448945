import { expect, test } from "vitest";
import { parseCidr } from "../base/addr/index.ts";
import { tenancyOf } from "../test/fixtures/tenancy.ts";
import { ClientShares, ownerOf } from "./client-shares.ts";

/** A client is called `OWNER/CONTAINER`. */
function open() {
  const limited = new Set<string>();
  const shares = new ClientShares(
    512,
    (client) => limited.add(client),
    (client) => client.split("/")[0],
  );
  const held: (() => void)[] = [];
  const take = (client: string, count: number) => {
    const before = held.length;
    for (let at = 0; at < count; at++) held.push(...[shares.enter(client) ?? []].flat());
    return held.length - before;
  };
  const flood = (owners: readonly string[], containers: number) => {
    for (let turn = 0; turn < 1000; turn++)
      for (const owner of owners) take(`${owner}/${turn % containers}`, 1);
  };
  return { shares, limited, held, take, flood };
}

test("a lone client may use the whole limit, and frees all of it", () => {
  const { shares, limited, held, take } = open();
  expect(take("physics/1", 600)).toBe(512);
  expect([...limited]).toEqual(["physics/1"]);
  for (const leave of held) leave();
  expect(shares.size).toBe(0);
});

test.each([1, 20, 1000])(
  "two owners that flood from %d containers each leave places to a third",
  (containers) => {
    const { shares, take, flood } = open();
    flood(["physics"], containers);
    flood(["physics", "genomics"], containers);
    expect(take("shop/1", 32)).toBe(32);
    expect(shares.size).toBeLessThanOrEqual(768);
  },
);

test("a container that floods leaves places to the others of its owner", () => {
  const { take } = open();
  take("physics/1", 1000);
  expect(take("physics/2", 64)).toBe(64);
  expect(take("physics/1", 1)).toBe(0);
});

test("the networks of a tenant count once, and those of the operator each", () => {
  const tenancy = tenancyOf(
    ["physics", "physics-batch", "shop", "default"].map((name, at) => ({
      name,
      tenant: at < 2 ? "physics" : undefined,
      pools: [parseCidr(`10.${at}.0.0/16`)],
    })),
  );
  const options = { networks: { tenancy: () => tenancy } } as never;
  const owners = [0, 1, 2, 3, 4].map((at) => ownerOf(options, `10.${at}.0.5`));
  expect(owners).toEqual(["physics/", "physics/", "shop", "default", undefined]);
});

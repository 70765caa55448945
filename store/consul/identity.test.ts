import { expect, test } from "vitest";
import { encodeStoreRecord } from "../core/store-record.ts";
import { identify } from "./identity.ts";

const keys = { store: "heddle/store", prefix: "heddle/" };
const record = encodeStoreRecord({ id: "theirs", history: "" }).toString();

/** Simulates Consul's keys changing after the first read, which found none. */
function meanwhile(later: Readonly<Record<string, string>>) {
  const values = new Map<string, string>();
  return {
    together: async (names: readonly string[]) => {
      const found = names.flatMap((name) => {
        const value = values.get(name);
        return value === undefined ? [] : [[name, { value, index: 1 }] as const];
      });
      for (const [name, text] of Object.entries(later)) values.set(name, text);
      return new Map(found);
    },
    keys: async () => [...values.keys()],
    create: async (key: string, value: string) => {
      if (values.has(key)) return false;
      values.set(key, value);
      return true;
    },
  };
}

test("identify() accepts a record that another server created since the first read, with other keys beside it", async () => {
  const api = meanwhile({ "heddle/store": record, "heddle/log/1": "{}" });
  expect(await identify(api, keys, () => "ours")).toMatchObject({ id: "theirs" });
});

test("identify() creates the record for a prefix without keys", async () => {
  expect(await identify(meanwhile({}), keys, () => "ours")).toMatchObject({ id: "ours" });
});

test("identify() refuses keys without a record", async () => {
  const api = meanwhile({ "heddle/strange": "somebody's" });
  await expect(identify(api, keys, () => "ours")).rejects.toMatchObject({ code: "STORE_CORRUPT" });
});

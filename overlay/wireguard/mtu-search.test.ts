import { expect, test } from "vitest";
import { wireguardLimits } from "./limits.ts";
import { MtuSearch } from "./mtu-search.ts";

const searchTurns = wireguardLimits.proofTurns + 1;

test.each([0, 1, 2, 3, 17])(
  "a narrow path is wide again within two searches, %i turns after one",
  (delay) => {
    const search = new MtuSearch();
    const run = (turns: number, passingBytes: number) => {
      for (let turn = 0; turn < turns; turn++)
        for (const bytes of search.advance(1420, true)) if (bytes <= passingBytes) search.answered(bytes);
      return search.mtu;
    };
    expect(run(searchTurns + delay, 1220)).toBe(1200);
    expect(run(2 * searchTurns, 1420)).toBe(1420);
  },
);

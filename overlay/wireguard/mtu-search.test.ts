import { expect, test } from "vitest";
import { wireguardLimits } from "./limits.ts";
import { MtuSearch } from "./mtu-search.ts";

const searchRounds = wireguardLimits.proofRounds + 1;

test.each([0, 1, 2, 3, 17])(
  "a narrow path is wide again within two searches, %i rounds after one",
  (delay) => {
    const search = new MtuSearch();
    const run = (rounds: number, passingBytes: number) => {
      for (let round = 0; round < rounds; round++)
        for (const bytes of search.advance(1420, true)) if (bytes <= passingBytes) search.answered(bytes);
      return search.mtu;
    };
    expect(run(searchRounds + delay, 1220)).toBe(1200);
    expect(run(2 * searchRounds, 1420)).toBe(1420);
  },
);

import { describe, expect, test } from "vitest";
import { type ErrorCode, FabricError } from "../../base/errors/index.ts";
import { controlClientLimits } from "../limits.ts";
import { backoffAfter, fixedServers, ServerChoice, type ServerList } from "./server-choice.ts";

const limits = { backoffMinMs: 100, backoffMaxMs: 1000, stableAfterMs: 1000 };
const refused = { lastedMs: 0, code: "CONTROL_UNAVAILABLE" };

/** Returns the delays before attempts that all fail. */
function waits(servers: readonly string[], attempts: number, random: number): number[] {
  const choice = new ServerChoice(fixedServers(servers));
  return Array.from({ length: attempts }, () => {
    const waitMs = choice.waitMs(limits, () => random);
    choice.ended(choice.next()[0] ?? "", refused, limits);
    return waitMs;
  });
}

/** Returns the choice after a failed round, and then a session with server b. */
function afterSession(lastedMs: number, code: string, list: Partial<ServerList> = {}): ServerChoice {
  const choice = new ServerChoice({ ...fixedServers(["a", "b", "c"]), ...list });
  choice.next();
  choice.noneReached();
  choice.next();
  choice.ended("b", { lastedMs, code }, limits);
  return choice;
}

describe("the next server", () => {
  test("is tried immediately within a round, and with a growing delay after each round", () => {
    expect(waits(["a", "b"], 9, 1)).toEqual([0, 0, 100, 0, 200, 0, 400, 0, 800]);
    expect(waits(["a"], 8, 1)).toEqual([0, 100, 200, 400, 800, 1000, 1000, 1000]);
    expect(waits(["a"], 3, 0)).toEqual([0, 50, 100]);
  });

  test("is tried again soon in a small fabric, and late in a large or unknown one", () => {
    const maxMs = (code: ErrorCode, nodes: number) =>
      backoffAfter(new FabricError(code, "join"), () => nodes, controlClientLimits).backoffMaxMs;
    const spreads = [2, 300, 10_000, 0].map((nodes) => maxMs("CONTROL_UNAVAILABLE", nodes));
    expect(spreads).toEqual([1500, 6000, 10_000, 10_000]);
    expect(maxMs("IPAM_RECOVERING", 2)).toBe(10_000);
  });

  test("after a loss is another one, without a delay", () => {
    const choice = afterSession(1000, "CONTROL_UNAVAILABLE");
    expect(choice.waitMs(limits, () => 1)).toBe(0);
    expect(choice.next()).toEqual(["c", "a", "b"]);
  });

  test("is the same one, without a delay, when it only ended the node lease", () => {
    const choice = afterSession(1000, "IPAM_STALE_EPOCH");
    expect(choice.waitMs(limits, () => 1)).toBe(0);
    expect(choice.next()).toEqual(["b", "c", "a"]);
  });

  test.each([
    [999, "CONTROL_UNAVAILABLE"],
    [999, "IPAM_STALE_EPOCH"],
    [60_000, "CONTROL_REPLACED"],
  ])("continues the round after a session of %i ms that ended with %s", (lastedMs, code) => {
    const choice = afterSession(lastedMs, code);
    expect(choice.next()).toEqual(["c"]);
    choice.noneReached();
    expect(choice.waitMs(limits, () => 1)).toBe(200);
  });

  test("is no suspect one, and no other address of the lost one, while there is a better one", () => {
    const next = (list: Partial<ServerList>) => afterSession(1000, "CONTROL_TIMEOUT", list).next();
    expect(next({ isSuspect: (address) => address === "c" })).toEqual(["a", "c", "b"]);
    expect(next({ others: () => ["a"] })).toEqual(["a", "c", "b"]);
  });

  test("comes from the current list in each round, also if the lost server has left that list", () => {
    const addresses = ["a", "b"];
    const choice = afterSession(1000, "CONTROL_TIMEOUT", fixedServers(addresses));
    addresses.splice(1, 1, "d");
    expect(choice.next()).toEqual(["a", "d"]);
    choice.prefer("d");
    expect(choice.next()).toEqual(["d", "a"]);
  });
});

import { expect, test } from "vitest";
import { confirmedReading } from "./confirmed-reading.ts";

const refused = new Error("refused");

/** A reading lists its problems as `PLACE: words`. */
async function diagnose(readings: readonly (string[] | Error)[], settles: boolean | Error = true) {
  const steps: string[] = [];
  const rest = readings.values();
  const take = async <T>(step: string, outcome: T | Error) => {
    steps.push(step);
    if (outcome instanceof Error) throw outcome;
    return outcome;
  };
  const found = await confirmedReading<string[]>({
    read: () => take("read", rest.next().value ?? ["one reading too many"]),
    problemsOf: (reading) => reading.map((problem) => problem.replace(/:.*/, "")),
    settle: () => take("settle", settles),
  });
  return { found, steps: steps.join(" ") };
}

test("a problem that ends when the process settles is not reported, and a lasting one is", async () => {
  expect(await diagnose([["dns: late", "store: full"], ["store: full"]])).toEqual({
    found: ["store: full"],
    steps: "read settle read",
  });
});

test("a healthy process is read once", async () => {
  expect(await diagnose([[]])).toEqual({ found: [], steps: "read" });
});

test("a problem stays when its words change", async () => {
  expect((await diagnose([["dns: for 1 s"], ["dns: for 2 s"]])).found).toEqual(["dns: for 2 s"]);
});

test("a problem that only the second reading shows is checked too", async () => {
  expect((await diagnose([["a"], ["b"], []])).found).toEqual([]);
  expect((await diagnose([["a"], ["b"], ["b"]])).found).toEqual(["b"]);
});

test("a problem that keeps moving is reported after three readings", async () => {
  expect((await diagnose([["a"], ["b"], ["c"]])).found).toEqual(["c"]);
});

test.each([false, refused])("a process that cannot settle keeps its problems (%s)", async (settles) => {
  expect(await diagnose([["a"], []], settles)).toEqual({ found: ["a"], steps: "read settle" });
});

test("only the first reading can fail the diagnosis", async () => {
  expect((await diagnose([["a"], refused])).found).toEqual(["a"]);
  await expect(diagnose([refused])).rejects.toBe(refused);
});

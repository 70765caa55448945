import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { portMap, virtualPortsMax } from "./port-map.ts";

const named = {
  port: 8080,
  ports: [
    { name: "http", port: 8080, isDefault: true },
    { name: "https", port: 8443, isDefault: false },
  ],
};

describe("portMap()", () => {
  test.each([
    [
      "keeps the numbers without metadata",
      undefined,
      [
        [8080, 8080],
        [8443, 8443],
      ],
    ],
    ["leads a port to the instance's own one", "80", [[80, 8080]]],
    [
      "finds ports by name and by number",
      "80=HTTP, 443=https 9=7000",
      [
        [80, 8080],
        [443, 8443],
        [9, 7000],
      ],
    ],
    ["ignores what is no port", "0 65536 x 80=nothing 81= =82 -1 443=https", [[443, 8443]]],
  ])("%s", (_what, text, pairs) => {
    expect([...portMap(text, named)]).toEqual(pairs);
  });

  test("is empty for an instance without a port", () => {
    expect(portMap(undefined, { port: 0 }).size).toBe(0);
    expect(portMap("80", { port: 0 }).size).toBe(0);
  });

  test("returns only ports, and not too many, whatever the text", async () => {
    const text = fc.oneof(
      fc.string(),
      fc.array(fc.integer({ min: -9, max: 70_000 })).map((all) => all.join(",")),
    );
    await fc.assert(
      fc.property(text, (each) => {
        const map = portMap(each, named);
        expect(map.size).toBeLessThanOrEqual(virtualPortsMax);
        for (const port of [...map.keys(), ...map.values()]) {
          expect(port).toBeGreaterThan(0);
          expect(port).toBeLessThanOrEqual(65_535);
        }
      }),
    );
  });
});

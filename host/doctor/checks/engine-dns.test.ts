import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { defaultUses } from "../uses.ts";
import { engineDns } from "./engine-dns.ts";

function fixes(
  further: readonly string[],
  agent: { upstream?: string[]; ofZones?: string[] } = {},
): string[] {
  const setting = { further: further.map(parseIp), ofZones: [], ...agent };
  const uses = { ...defaultUses("/var/lib/heddle"), engineDns: setting };
  return engineDns
    .judge({}, uses)
    .map(worded)
    .map(({ fix }) => fix);
}

test("a private server of Docker is reported if the agent does not ask it", () => {
  expect(fixes(["10.0.0.2", "9.9.9.9"], { upstream: ["9.9.9.9"] })).toEqual([
    expect.stringContaining("`--upstream 10.0.0.2 9.9.9.9`"),
  ]);
});

test("a public server, or one that the agent asks, is no problem", () => {
  expect([
    ...fixes([]),
    ...fixes(["9.9.9.9"], { upstream: ["10.0.0.1"] }),
    ...fixes(["10.0.0.1"]),
    ...fixes(["10.0.0.2"], { upstream: ["10.0.0.2"] }),
    ...fixes(["10.0.0.2"], { upstream: ["9.9.9.9"], ofZones: ["10.0.0.2"] }),
  ]).toEqual([]);
});

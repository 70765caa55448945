import { mkdtempSync, rmSync, statSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { saveIdentity } from "../../../control/trust/identity-files.ts";
import { observationLimits } from "../../../daemon/process/limits.ts";
import { testAuthority } from "../../../test/fixtures/certificates.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { systemHost } from "../host-view.ts";
import { defaultUses } from "../uses.ts";
import { clock } from "./clock.ts";

describe("the clock check", () => {
  const dataDir = mkdtempSync(join(tmpdir(), "heddle-clock-"));
  const file = join(dataDir, "identity", "identity.json");
  const uses = defaultUses(dataDir);
  beforeAll(async () => {
    const authority = await testAuthority();
    const { cert, key } = await authority.identify("n1");
    await saveIdentity(join(dataDir, "identity"), { key, chain: cert, authority: authority.certificate });
  });
  afterAll(() => rmSync(dataDir, { recursive: true }));

  const found = async () => {
    const aheadMs = await clock.read(systemHost(), uses);
    return aheadMs === undefined ? undefined : clock.judge(aheadMs, uses).map(worded);
  };

  test("finds nothing when a certificate arrived at the time of its creation", async () => {
    expect(await found()).toEqual([]);
  });

  test("reports no difference for which the agent would keep its certificate", () => {
    const keptMs = 1.25 * observationLimits.clockDifferenceMaxMs;
    expect([keptMs, -keptMs].flatMap((aheadMs) => clock.judge(aheadMs, uses))).toEqual([]);
    expect(clock.judge(keptMs + 1, uses)).toHaveLength(1);
  });

  test("reports how far this host's clock was ahead or behind when the certificate arrived", async () => {
    const { mtimeMs } = statSync(file);
    utimesSync(file, mtimeMs / 1000, mtimeMs / 1000 + 600);
    expect(await found()).toMatchObject([
      { summary: expect.stringMatching(/^the clock is 10 min ahead of /) },
    ]);
    utimesSync(file, mtimeMs / 1000, mtimeMs / 1000 - 600);
    expect(await found()).toMatchObject([{ summary: expect.stringMatching(/^the clock is 10 min behind /) }]);
  });
});

import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { CertificateIssuer } from "../../control/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { examineCertificates } from "./certificates.ts";

const dayMs = 24 * 3600_000;

test("the authority is a problem for its last 90 days, and a rotation ends that", async () => {
  const clock = new ManualClock();
  const { authorities } = new CertificateIssuer({ store: new MemoryStore({ clock }), clock });
  const problems = async () => {
    const expiresAtMs = Date.parse(new X509Certificate((await authorities.state()).certificate).validTo);
    return examineCertificates([{ kind: "authority", subject: "CA", expiresAtMs }], clock.wallMs()).problems;
  };
  await authorities.state();
  clock.jumpWall((3650 - 91) * dayMs);
  expect(await problems()).toEqual([]);
  clock.jumpWall(dayMs);
  expect(await problems()).toMatchObject([{ fix: expect.stringContaining("heddle ca rotate") }]);
  await authorities.rotate();
  while (await authorities.advance());
  expect(await problems()).toEqual([]);
});

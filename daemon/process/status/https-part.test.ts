import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { testAuthority } from "../../../test/fixtures/certificates.ts";
import { parseHostPort } from "../host-port.ts";
import { httpsCertificatePart } from "./https-part.ts";

test("a certificate of one day is a problem only in its last sixth", async () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-https-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const certFile = join(directory, "cert.pem");
  writeFileSync(certFile, (await (await testAuthority()).serve()).cert);
  const clock = new ManualClock(Date.now());
  const https = { listen: parseHostPort("--https", "127.0.0.1:8501"), certFile };
  const { status } = httpsCertificatePart.open({ options: { https }, clock });
  await clock.advance(19 * 3600_000);
  expect(status?.()).toEqual([]);
  await clock.advance(1.5 * 3600_000);
  expect(status?.()).toMatchObject([
    { state: "degraded", summary: expect.stringContaining("expires in 3 h") },
  ]);
});

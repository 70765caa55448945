import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { httpsRefreshMs } from "../../../api/index.ts";
import { createAuthority } from "../../../control/trust/authority.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { testAuthority } from "../../../test/fixtures/certificates.ts";
import { parseHostPort } from "../host-port.ts";
import { certificateFilesPart } from "./certificate-files-part.ts";

test("a certificate of one day is a problem only in its last sixth", async () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-https-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const certFile = join(directory, "cert.pem");
  writeFileSync(certFile, (await (await testAuthority()).serve()).cert);
  const clock = new ManualClock(Date.now());
  const https = { listen: parseHostPort("--https", "127.0.0.1:8501"), certFile };
  const { status } = certificateFilesPart.open({ options: { https }, clock });
  await clock.advance(19 * 3600_000);
  expect(status?.()).toEqual([]);
  await clock.advance(1.5 * 3600_000);
  expect(status?.()).toMatchObject([
    { state: "degraded", summary: expect.stringContaining("expires in 3 h") },
  ]);
});

test("a new file ends the warning, unless the process reads it only at its start", async () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-https-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [dns = "", store = "", ca = ""] = ["dns", "store", "ca"].map((name) => join(directory, name));
  const { cert } = await (await testAuthority()).serve();
  for (const file of [dns, store, ca]) writeFileSync(file, cert);
  const clock = new ManualClock(Date.now() + 21 * 3600_000);
  const https = { listen: parseHostPort("--https", "127.0.0.1:8501"), clientCaFile: ca };
  const options = { https, dnsTls: { certFile: dns }, storeAccess: { certFile: store } };
  const start = () => certificateFilesPart.open({ options, clock }).status;
  const fixes = (status: ReturnType<typeof start>) =>
    status?.().flatMap(({ problems = [] }) => problems.map(({ fix }) => fix));
  const status = start();
  const restart = "replace the file and its key, and restart the server";
  expect(fixes(status)).toEqual([
    "add the next authority to the file",
    restart,
    "replace the file and its key",
  ]);
  const { certificate } = await createAuthority("next", Date.now());
  writeFileSync(ca, `${cert}\n${certificate}`);
  for (const file of [dns, store]) writeFileSync(file, certificate);
  await clock.advance(httpsRefreshMs);
  expect([fixes(status), fixes(start())]).toEqual([[restart], []]);
});

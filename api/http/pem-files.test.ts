import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { testAuthority } from "../../test/fixtures/certificates.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { httpsRefreshMs } from "./limits.ts";
import { PemFiles, type PemPaths } from "./pem-files.ts";

const failed = (what: RegExp) =>
  expect.objectContaining({ code: "DAEMON_TLS_FAILED", message: expect.stringMatching(what) });

describe("the files of HTTPS", () => {
  let directory: string;
  let cert: string;
  let key: string;
  let clientAuthority: string;
  let own: { readonly cert: string; readonly key: string };
  let clock: ManualClock;
  let failures: unknown[];

  beforeEach(async () => {
    directory = testDirectory();
    [cert, key, clientAuthority] = ["cert.pem", "key.pem", "ca.pem"].map((name) => join(directory, name)) as [
      string,
      string,
      string,
    ];
    const authority = await testAuthority();
    own = await authority.serve();
    write(own);
    writeFileSync(clientAuthority, authority.certificate);
    clock = new ManualClock(0);
    failures = [];
  });

  function write(pair: { readonly cert: string; readonly key: string }): void {
    writeFileSync(cert, pair.cert);
    writeFileSync(key, pair.key);
  }

  function open(paths: PemPaths): PemFiles {
    const files = new PemFiles(paths, clock, (error) => failures.push(error));
    onTestFinished(() => files.close());
    return files;
  }

  test("are read completely", () => {
    expect(open({ cert, key }).current).toEqual(own);
    expect(open({ clientAuthority }).current.clientAuthority).toContain("BEGIN CERTIFICATE");
  });

  test("that are missing, unreadable or do not match prevent the start", async () => {
    expect(() => open({ cert: `${cert}.no`, key })).toThrow(failed(/cert\.pem\.no: no such file/));
    chmodSync(directory, 0o700);
    const other = await (await testAuthority()).serve();
    writeFileSync(key, other.key);
    expect(() => open({ cert, key })).toThrow(failed(/key\.pem.*belongs to it/));
    writeFileSync(cert, "no PEM");
    expect(() => open({ cert, key })).toThrow(failed(/cert\.pem: it holds no certificate/));
    writeFileSync(clientAuthority, "");
    expect(() => open({ clientAuthority })).toThrow(failed(/holds no certificate/));
  });

  test("are reloaded when they change, all or none", async () => {
    const files = open({ cert, key });
    let changes = 0;
    files.onChange(() => changes++);
    const next = await (await testAuthority()).serve();
    writeFileSync(cert, next.cert);
    await clock.advance(httpsRefreshMs);
    expect([changes, files.current.cert, failures.length]).toEqual([0, own.cert, 1]);
    await clock.advance(httpsRefreshMs);
    expect(failures).toHaveLength(1);
    write(next);
    files.reload();
    expect([changes, files.current]).toEqual([1, next]);
    await clock.advance(httpsRefreshMs);
    expect(changes).toBe(1);
  });
});

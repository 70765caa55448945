/** How probes connect to a host name, and which certificates they trust. A table replaces the system's resolver. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { createServer, isIP, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer, type SecureContextOptions, type TlsOptions } from "node:tls";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { testAuthority } from "../../test/fixtures/certificates.ts";
import { listen } from "../../test/fixtures/listen.ts";
import { requireSandbox } from "../../test/world.ts";
import { healthLimits } from "../limits.ts";
import type { ProbeResult } from "./probe.ts";
import { runProbe, type TimedProbe } from "./probe-types.ts";

const names: Record<string, readonly string[]> = {
  "one.test": ["127.0.0.1"],
  /** There is no route to the first address. */
  "no-six.test": ["2001:db8::1", "127.0.0.1"],
  /** The first address never responds. */
  "silent.test": ["127.0.0.9", "2001:db8::1", "127.0.0.1"],
  "dead.test": ["2001:db8::1", "127.0.0.2"],
};
vi.mock("node:dns/promises", () => ({
  lookup: async (host: string) =>
    (names[host] ?? [host]).map((address) => ({ address, family: isIP(address) })),
}));

function run(check: object, timeoutMs = 10_000): Promise<ProbeResult> {
  const probe = { intervalMs: 1000, ...check } as TimedProbe;
  const signal = AbortSignal.timeout(timeoutMs);
  return runProbe(probe, { clock: systemClock, limits: healthLimits, signal, timeoutMs });
}

describe("a name with several addresses", () => {
  const hello = () => listen(createServer((socket) => socket.destroy()));

  const lose = (name: string, packets: string) => {
    const chain = `chain in { type filter hook input priority 0; ${packets} drop; };`;
    execFileSync("nft", ["-f", "-"], { input: `table inet ${name} { ${chain} }` });
    onTestFinished(() => void execFileSync("nft", ["delete", "table", "inet", name]));
  };
  beforeAll(requireSandbox);

  test.each(["one.test", "no-six.test", "silent.test"])(
    "passes when one of them answers: %s",
    async (host) => {
      lose("silent", "ip daddr 127.0.0.9");
      // Linux tries a silent address for two minutes, far longer than the check's timeout.
      expect((await run({ kind: "tcp", host, port: await hello() })).status).toBe("passing");
    },
  );

  test("passes when a first SYN is lost, since each address may use the whole timeout of the check", async () => {
    const port = await hello();
    lose("first", `tcp dport ${port} tcp flags syn / syn,ack numgen inc mod 1000 0`);
    expect((await run({ kind: "tcp", host: "no-six.test", port })).status).toBe("passing");
  });

  test("is critical with the reason for each address when none responds", async () => {
    const { status, output } = await run({ kind: "tcp", host: "dead.test", port: 1 });
    expect([status, output]).toEqual([
      "critical",
      expect.stringMatching(/ENETUNREACH.*2001:db8::1.*; .*ECONNREFUSED 127\.0\.0\.2/),
    ]);
  });
});

describe("TLS", () => {
  test("trusts the CAs of the host, and verifies the name that it connects to", async () => {
    const directory = mkdtempSync(join(tmpdir(), "heddle-trust-"));
    const before = process.env["SSL_CERT_FILE"];
    onTestFinished(() => {
      if (before === undefined) delete process.env["SSL_CERT_FILE"];
      else process.env["SSL_CERT_FILE"] = before;
      rmSync(directory, { recursive: true });
    });
    const authority = await testAuthority();
    process.env["SSL_CERT_FILE"] = join(directory, "bundle.pem");
    writeFileSync(join(directory, "bundle.pem"), authority.certificate);

    const serverNames: string[] = [];
    const options: SecureContextOptions & TlsOptions = {
      ...(await authority.serve("one.test")),
      SNICallback: (name, done) => {
        serverNames.push(name);
        done(null);
      },
    };
    const plain = createTlsServer(options, (socket) => {
      socket.on("error", () => socket.destroy());
      socket.once("data", () => socket.end("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n"));
    });
    const second = createSecureServer(options);
    const port = await listen(plain);
    const port2 = await listen(second as unknown as Server);
    const url = `https://one.test:${port}/`;
    const headers = { Host: ["shop.example"] };
    expect(await run({ kind: "http", url, headers })).toMatchObject({ status: "passing" });
    const target = { host: "one.test", tls: true };
    expect(await run({ kind: "tcp", port, ...target })).toMatchObject({ status: "passing" });
    expect(await run({ kind: "h2ping", port: port2, ...target })).toMatchObject({ status: "passing" });
    expect(serverNames).toEqual(["one.test", "one.test", "one.test"]);
    const other = { ...target, host: "no-six.test", port };
    expect((await run({ kind: "tcp", ...other })).output).toContain("no-six.test");
    expect((await run({ kind: "tcp", ...other, tlsServerName: "one.test" })).status).toBe("passing");
  });
});

import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, createServer, getCACertificates, type Server } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type TestAuthority, testAuthority } from "../../test/fixtures/certificates.ts";
import { tlsTrust } from "./host-authorities.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-authorities-"));
const bundle = join(directory, "bundle.pem");
const damaged = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const before = process.env["SSL_CERT_FILE"];
let authority: TestAuthority;
let server: Server;

beforeAll(async () => {
  process.env["SSL_CERT_FILE"] = bundle;
  authority = await testAuthority();
  server = createServer(await authority.serve(), (socket) => socket.end());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});
afterAll(() => {
  if (before === undefined) delete process.env["SSL_CERT_FILE"];
  else process.env["SSL_CERT_FILE"] = before;
  server.close();
  rmSync(directory, { recursive: true });
});

const trusted = () =>
  new Set(getCACertificates("default").map((pem) => new X509Certificate(pem).fingerprint256));

/** Returns "trusted" or the code of the error. */
function visit(trust = tlsTrust(), target = server): Promise<string> {
  const { port } = target.address() as AddressInfo;
  return new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port, servername: "localhost", ...trust });
    socket.once("secureConnect", () => resolve("trusted"));
    socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? ""));
    socket.once("close", () => socket.destroy());
  });
}

test("trusts an authority of the host's list, in addition to Node's authorities", async () => {
  const ofNode = trusted();
  expect(await visit({})).not.toBe("trusted");
  writeFileSync(bundle, `${authority.certificate}\n${damaged}`);
  expect(await visit()).toBe("trusted");
  expect(trusted().isSupersetOf(ofNode)).toBe(true);
});

test("keeps trusting its authorities after the list is deleted", async () => {
  rmSync(bundle);
  expect(await visit()).toBe("trusted");
});

test("trusts a configured intermediate authority, and no other certificate of its root", async () => {
  const issue = (name: string, issuer?: string) => {
    const signing = issuer ? ["-CA", join(directory, issuer)] : [];
    const command = `req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=${name} -addext subjectAltName=DNS:localhost`;
    const pem = execFileSync("openssl", [...command.split(" "), ...signing], {
      encoding: "utf8",
      stdio: "pipe",
    });
    writeFileSync(join(directory, name), pem);
    return { key: pem, cert: pem.slice(pem.indexOf("-----BEGIN CERT")) };
  };
  issue("root");
  const issuing = issue("issuing", "root");
  const other = issue("other", "root");
  const { key, cert } = issue("provider", "issuing");
  const provider = createServer({ key, cert: cert + issuing.cert }, (socket) => socket.end());
  await new Promise<void>((resolve) => provider.listen(0, "127.0.0.1", resolve));
  expect(await visit(tlsTrust(issuing.cert), provider)).toBe("trusted");
  expect(await visit(tlsTrust(other.cert), provider)).not.toBe("trusted");
  provider.close();
});

/** Certificates and requests as node:crypto and TLS read them, and requests that unauthenticated clients damage. */
import "reflect-metadata";
import { createPrivateKey, generateKeyPairSync, KeyObject, webcrypto, X509Certificate } from "node:crypto";
import * as library from "@peculiar/x509";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { signAuthority } from "../../base/x509/index.ts";
import { Authority, createAuthority, createBridge, createKeyPair, requestedKey } from "./authority.ts";
import { createSigningRequest } from "./signing-request.ts";
import { readSigningRequest } from "./x509.ts";

const hourMs = 3600_000;
const refused = expect.objectContaining({ code: "CONTROL_REQUEST_INVALID" });
const node = { kind: "node", fabric: "f", name: "n1", generation: 0 } as const;
const newKey = (namedCurve = "P-256") => generateKeyPairSync("ec", { namedCurve }).privateKey;

describe("a certificate", () => {
  test("of a node is signed by the authority and names the node's identity", async () => {
    const record = await createAuthority("f ü", Date.now());
    const { key, request } = await createKeyPair();
    const made = new X509Certificate(await new Authority(record).issue(request, node, hourMs, Date.now()));
    const above = new X509Certificate(record.certificate);
    expect([made.checkIssued(above), made.verify(above.publicKey)]).toEqual([true, true]);
    expect([above.subject, above.ca, made.ca]).toEqual(["CN=Heddle fabric f ü", true, false]);
    expect(made.subjectAltName).toBe("URI:spiffe://f/node/n1/0");
    expect(made.checkPrivateKey(createPrivateKey(key))).toBe(true);
  });

  test("for HTTPS names hosts and addresses of both families", async () => {
    const authority = new Authority(await createAuthority("f", Date.now()));
    const { request } = await createKeyPair();
    const names = { names: ["n1.node.consul"], addresses: ["192.0.2.7", "2001:db8::1"].map(parseIp) };
    const made = new X509Certificate(await authority.issueServing(request, names, hourMs, Date.now()));
    expect(made.checkHost("n1.node.consul")).toBe("n1.node.consul");
    for (const ip of ["192.0.2.7", "2001:db8::1"]) expect(made.checkIP(ip)).toBe(ip);
    expect(made.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1"]);
  });

  test("is accepted below an authority and a bridge of an earlier release", async () => {
    const earlier = earlierAuthority;
    const later = await createAuthority("f ü", Date.now());
    const { request } = await createKeyPair();
    const leaf = new X509Certificate(await new Authority(earlier).issue(request, node, hourMs, Date.now()));
    const bridge = new X509Certificate(await createBridge(earlier, later.certificate, hourMs, Date.now()));
    const back = new X509Certificate(await createBridge(later, earlier.certificate, hourMs, Date.now()));
    const [old, next] = [earlier, later].map(({ certificate }) => new X509Certificate(certificate));
    for (const [made, above] of [
      [leaf, old],
      [bridge, old],
      [back, next],
    ] as const)
      expect([above && made.checkIssued(above), above && made.verify(above.publicKey)]).toEqual([true, true]);
    expect(bridge.publicKey.equals(next?.publicKey as KeyObject)).toBe(true);
  });

  test("keeps any name, truncated to 64 characters, and times after 2049", async () => {
    const key = newKey();
    const notBefore = new Date(Date.UTC(2049, 11, 31));
    const notAfter = new Date(Date.UTC(2055, 0, 2, 3, 4, 5));
    await fc.assert(
      fc.property(fc.string({ unit: "binary", minLength: 1, maxLength: 70 }), async (name) => {
        const pem = await signAuthority(name, key, { notBefore, notAfter });
        const made = new X509Certificate(pem);
        expect(new library.X509Certificate(pem).subjectName.getField("CN")).toEqual([
          [...name].slice(0, 64).join(""),
        ]);
        expect([made.validFromDate, made.validToDate]).toEqual([notBefore, notAfter]);
      }),
      { numRuns: 50 },
    );
  });
});

describe("a request", () => {
  const spkiOf = (key: KeyObject) => key.export({ type: "spki", format: "der" });
  const derOf = (pem: string) => Buffer.from(pem.replace(/-----.*?-----/g, ""), "base64");
  const pemOf = (der: Buffer) =>
    `-----BEGIN CERTIFICATE REQUEST-----\n${der.toString("base64")}\n-----END CERTIFICATE REQUEST-----`;

  test("of an earlier release is read", async () => {
    expect(await requestedKey(earlierRequest)).toBe("xJYlq7xyuqfNMg5_TwctXuXDUPZY2x8fIP5rIWSZ0T0");
  });

  test("with a key of another kind is refused", async () => {
    const algorithm = { name: "ECDSA", namedCurve: "P-384", hash: "SHA-256" } as const;
    const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
    const made = await library.Pkcs10CertificateRequestGenerator.create({
      keys,
      signingAlgorithm: algorithm,
    });
    await expect(readSigningRequest(made.toString("pem"))).rejects.toThrow(/curve P-256/);
  });

  test("has the content that the library writes for the same key, and a signature that it accepts", async () => {
    const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
    const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
    const expected = await library.Pkcs10CertificateRequestGenerator.create({
      name: new library.Name([{ CN: [{ utf8String: "heddle" }] }]),
      keys,
      signingAlgorithm: algorithm,
    });
    const request = createSigningRequest(KeyObject.from(keys.privateKey));
    // From the end of the outer header to the signature, whose length varies.
    const content = (pem: string) => derOf(pem).subarray(3, 133);
    expect(content(request)).toEqual(content(expected.toString("pem")));
    expect(await new library.Pkcs10CertificateRequest(request).verify()).toBe(true);
  });

  test("with the public key of another client is refused, because the signature does not match", async () => {
    const stolen = createSigningRequest(newKey());
    const own = createSigningRequest(newKey());
    const [victim, thief] = [stolen, own].map(derOf) as [Buffer, Buffer];
    const keyBytes = 65;
    const at = (der: Buffer) => der.indexOf(Buffer.from("034200", "hex")) + 3;
    victim.copy(thief, at(thief), at(victim), at(victim) + keyBytes);
    await expect(readSigningRequest(pemOf(thief))).rejects.toThrow(/does not match its key/);
  });

  test("with any damaged byte is refused, or still contains the same key", async () => {
    const request = createSigningRequest(newKey());
    const der = derOf(request);
    const expected = spkiOf(await readSigningRequest(request));
    const edit = fc.record({
      at: fc.nat({ max: der.length - 1 }),
      bytes: fc.uint8Array({ maxLength: 4 }),
      drop: fc.nat({ max: 4 }),
    });
    await fc.assert(
      fc.property(fc.array(edit, { minLength: 1, maxLength: 3 }), async (edits) => {
        let broken = der;
        for (const { at, bytes, drop } of edits)
          broken = Buffer.concat([broken.subarray(0, at), bytes, broken.subarray(at + drop)]);
        const read = await readSigningRequest(pemOf(broken)).then(spkiOf, (error: unknown) => error);
        if (read instanceof Error) expect(read).toEqual(refused);
        else expect(read).toEqual(expected);
      }),
      { numRuns: 500 },
    );
    for (const text of ["", "x", request.slice(0, -30), `${request}x`, request + "\n".repeat(4096)])
      await expect(readSigningRequest(text)).rejects.toEqual(refused);
  });
});

/** Its key identifier is a SHA-256 digest; the library computes SHA-1. */
const earlierAuthority = {
  fabric: "f ü",
  certificate: `-----BEGIN CERTIFICATE-----
MIIBfTCCASOgAwIBAgIQavi8no6BbYgyaFwhvWnFpDAKBggqhkjOPQQDAjAdMRsw
GQYDVQQDDBJIZWRkbGUgZmFicmljIGYgw7wwHhcNMjYxMjE4MTgwODMxWhcNMzYx
MjE1MTgxMzMxWjAdMRswGQYDVQQDDBJIZWRkbGUgZmFicmljIGYgw7wwWTATBgcq
hkjOPQIBBggqhkjOPQMBBwNCAASE++VmO3iby1y6+sfXZ+hdj4rixSrTNxgsEtf1
fD5bcrLT+x7nNonF/CpAVko7oAhwUxNX34WYqkuqotMqe5vco0UwQzASBgNVHRMB
Af8ECDAGAQH/AgEAMA4GA1UdDwEB/wQEAwIBBjAdBgNVHQ4EFgQU1EX2YiqFHvhw
8OW6PFOmgAfC3VgwCgYIKoZIzj0EAwIDSAAwRQIgdYYlTer+wjvukmDgT3PwSC77
M9Gc+V38lkgweXMiAV8CIQCi4eD2bdbUD9umzJvSeHG4KwCwvZMa3sQkV+b72uaW
nA==
-----END CERTIFICATE-----
`,
  key: `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg/D6t+y/5N3SdbfNf
+wh0r7rp5+U74QiksqWDG4VjQMOhRANCAASE++VmO3iby1y6+sfXZ+hdj4rixSrT
NxgsEtf1fD5bcrLT+x7nNonF/CpAVko7oAhwUxNX34WYqkuqotMqe5vc
-----END PRIVATE KEY-----
`,
};
const earlierRequest = `-----BEGIN CERTIFICATE REQUEST-----
MIHMMHMCAQAwETEPMA0GA1UEAwwGaGVkZGxlMFkwEwYHKoZIzj0CAQYIKoZIzj0D
AQcDQgAEvt7TEQx9Mne2QjMVk10ewJYvXeGpQMuSNlRJCx9oiSCzCTwj6bz2tVIh
7o3V/o0VMBSF3J1YVFF089VUm/k2nKAAMAoGCCqGSM49BAMCA0kAMEYCIQCaOSfC
dmD1M0SRPZcu4gESfsuoRODqqNcInBybcwkdKwIhAMIpXjjPUVdoPJM7+XPYuthB
VFqw1DjPoE0YI9jeLIq2
-----END CERTIFICATE REQUEST-----
`;

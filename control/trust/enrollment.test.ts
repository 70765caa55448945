/** Ephemeral tokens over real TLS. */
import { statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { EphemeralReturn } from "../../daemon/agent/connection/ephemeral-return.ts";
import { TestFabric, type TestServer } from "../../test/control/fabric.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { AgentTrust } from "./agent-trust.ts";
import { createAuthority } from "./authority.ts";
import { CertificateIssuer } from "./certificate-issuer.ts";
import { authorityOfToken } from "./enrollment.ts";
import { fingerprintOf, parseServerToken, parseToken } from "./join-token.ts";
import { askToAdmitServer } from "./server-admission.ts";
import { signSuccession, withSuccessors } from "./succession.ts";

let fabric: TestFabric;
let issuer: CertificateIssuer;
let server: TestServer;
let template: string;

beforeEach(async () => {
  fabric = new TestFabric();
  const evict = async (node: string) => void (await server.writer.removeNode(node));
  issuer = new CertificateIssuer({
    store: fabric.store,
    clock: systemClock,
    evict,
    limits: { rotationStepMs: 0 },
  });
  template = (await issuer.createToken({ ephemeral: true, uses: 10 })).text;
  server = await fabric.server({ trust: issuer });
});
afterEach(() => fabric.close());

/** Without a token, this is the start of an agent after `heddle join`. */
async function boot(directory: string, token?: string) {
  const options = { node: "spot", directory, servers: [server.address], clock: systemClock };
  const trust = await AgentTrust.open({ ...options, ...(token !== undefined && { token }) });
  onTestFinished(() => trust.close());
  const returning = new EphemeralReturn(trust, { warn: () => undefined }, () => undefined);
  const node = fabric.identity("spot");
  const { client } = fabric.agent([server.address], { trust, node, log: (event) => returning.follow(event) });
  return {
    connected: () => vi.waitFor(() => expect(client.state.connected).toBe(true)),
    refused: (why: string) => vi.waitFor(() => expect(client.state.error?.message).toContain(why)),
    async stop() {
      await client.close({ goodbye: true });
      await vi.waitFor(() => expect(server.registry.isLive("spot")).toBe(false));
    },
  };
}

async function joinAndStop(directory: string, token?: string): Promise<void> {
  const machine = await boot(directory, token);
  await machine.connected();
  expect(server.registry.node("spot")?.fabric?.isEphemeral).toBe(true);
  await machine.stop();
}

async function forgetAll(): Promise<void> {
  for (const marked of await issuer.ephemeral.list())
    expect(await issuer.ephemeral.remove(marked)).toBe(true);
}

const usesLeft = async () => (await issuer.tokens.list())[0]?.usesLeft;

test("a forgotten node joins again with the token that it has kept, and a restart spends no use", async () => {
  const disk = testDirectory();
  await joinAndStop(disk, template);
  await joinAndStop(disk, template);
  expect(await usesLeft()).toBe(9);
  await forgetAll();
  await joinAndStop(disk);
  expect(await usesLeft()).toBe(8);
});

test("a replaced machine stays out, also after its successor is forgotten", async () => {
  const disk = testDirectory();
  await joinAndStop(disk, template);
  await joinAndStop(testDirectory(), template);
  const arrivedMs = () => Math.round(statSync(join(disk, "identity.json")).mtimeMs / 1000);
  utimesSync(join(disk, "identity.json"), 1000, 1000);
  const replaced = await boot(disk);
  await replaced.refused("another machine has taken this name");
  await replaced.stop();
  // `heddle doctor` compares this time with that in the certificate.
  expect(arrivedMs()).toBe(1000);
  await forgetAll();
  await (await boot(disk, template)).refused("another machine has taken this name");
});

test("a revoked machine stays out until it gets a new token", async () => {
  const disk = testDirectory();
  const machine = await boot(disk, template);
  await machine.connected();
  await issuer.revoke("spot");
  await machine.refused(
    "this machine was revoked; join it with a new token from `heddle token create --ephemeral`",
  );
  await machine.stop();
  await server.close();
  for (const { lease = "" } of (await fabric.store.range("live/")).items)
    await fabric.store.revokeLease(lease);
  server = await fabric.server({ trust: issuer });
  await joinAndStop(disk, (await issuer.createToken({ ephemeral: true })).text);
});

test("an ephemeral token survives rotations of the authority, which end an ordinary one", async () => {
  const { text: ordinary } = await issuer.createToken({});
  for (let rotations = 0; rotations < 3; rotations++) {
    await issuer.authorities.rotate();
    while (await issuer.authorities.advance());
  }
  await joinAndStop(testDirectory(), template);
  const refusal = { code: "CONTROL_IDENTITY_REFUSED" };
  await expect(authorityOfToken(server.address, parseToken(ordinary))).rejects.toMatchObject(refusal);
  await issuer.authorities.reset();
  // The reset closes all connections.
  await vi.waitFor(() =>
    expect(authorityOfToken(server.address, parseToken(template))).rejects.toMatchObject(refusal),
  );
});

test("withSuccessors() follows only the signatures of the authority before", async () => {
  const make = () => createAuthority("f", Date.now());
  const [first, second, other] = await Promise.all([make(), make(), make()]);
  const from = fingerprintOf(first.certificate);
  const to = fingerprintOf(second.certificate);
  const step = signSuccession(first, second.certificate);
  expect(withSuccessors(from, [step])).toEqual([from, to]);
  expect(withSuccessors(from, [{ ...step, next: fingerprintOf(other.certificate) }])).toEqual([from]);
  expect(withSuccessors(from, [signSuccession(other, second.certificate)])).toEqual([from]);
});

test("an ephemeral token does not pass for an ordinary one", async () => {
  expect(template).not.toMatch(/^heddle1\./);
  expect((await fabric.store.range("trust/tokens/")).items).toEqual([]);
  await (await boot(testDirectory(), template.replace("-ephemeral", ""))).refused("the token is unknown");
});

test("an ephemeral token does not get the name of a server", async () => {
  vi.spyOn(server.registry, "servers").mockReturnValue([{ name: "Spot" }] as never);
  await (await boot(testDirectory(), template)).refused("a server has this name");
});

test("a server cannot join under the name of an ephemeral node until that node is gone", async () => {
  await joinAndStop(testDirectory(), template);
  const { address } = await fabric.server({ trust: issuer, admitServer: async () => "{}" });
  const token = parseServerToken((await issuer.createToken({ role: "server" })).text);
  const joining = {
    name: "spot",
    address: "192.0.2.7",
    isProbe: false,
    publicAddress: "",
    greeting: "",
    claim: "c",
  };
  await expect(askToAdmitServer(address, token, joining)).rejects.toThrow("an ephemeral node has this name");
  await forgetAll();
  expect(await askToAdmitServer(address, token, joining)).toBe("{}");
});

test("an ephemeral token admits no server, and only it may last for years", async () => {
  expect(() => parseServerToken(template)).toThrow("does not admit a server");
  for (const spec of [{ role: "server" }, { node: "n1" }, { readmits: true }] as const)
    await expect(issuer.createToken({ ...spec, ephemeral: true })).rejects.toThrow("omit --role");
  const ttlMs = 2160 * 3600_000;
  await expect(issuer.createToken({ ttlMs })).rejects.toThrow(
    "at most 30 days; shorten --ttl, or add --ephemeral",
  );
  await issuer.createToken({ ttlMs, ephemeral: true });
  await expect(issuer.createToken({ ttlMs: 50 * ttlMs, ephemeral: true })).rejects.toThrow("3,650 days");
});

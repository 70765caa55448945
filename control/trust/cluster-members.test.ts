import { beforeEach, expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { liveKey } from "../../registry/index.ts";
import { MemoryStore, putRecord } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { runFor } from "../../test/fakes/running-time.ts";
import { createKeyPair } from "./authority.ts";
import { CertificateIssuer } from "./certificate-issuer.ts";
import { ClusterMembers, type Member } from "./cluster-members.ts";
import { parseToken } from "./join-token.ts";

const [disk, newDisk] = await Promise.all([createKeyPair(), createKeyPair()]);
let store: MemoryStore;
let issuer: CertificateIssuer;
let members: ClusterMembers;

beforeEach(() => {
  store = new MemoryStore();
  issuer = new CertificateIssuer({ store, clock: systemClock });
  members = new ClusterMembers(store);
});

const join = ({ request } = disk, cluster = "prod") =>
  issuer.enrollMember({ node: "n1", claim: { cluster, name: "n1" }, request, isInCatalog: false });
const member = async () => (await members.list("prod"))[0] as Member;
const nothing = async () => undefined;

async function joinWithToken({ request } = disk): Promise<void> {
  const { id: tokenId, secret } = parseToken((await issuer.createToken({ node: "n1" })).text);
  await issuer.enroll({ node: "n1", tokenId, secret, request });
}

test("a member that joins with a new disk revokes the certificate on its old one", async () => {
  await join();
  await join();
  await issuer.renew("n1", 0, disk.request, "");
  await join(newDisk);
  await expect(issuer.renew("n1", 0, disk.request, "")).rejects.toThrow("revoked");
});

test("another cluster cannot take the name of a member, and does not list it", async () => {
  await join();
  await expect(join(newDisk, "staging")).rejects.toThrow("belongs to another node");
  expect(await members.list("staging")).toEqual([]);
});

test("a node with a join token becomes a member only with its own key", async () => {
  await joinWithToken();
  await expect(join(newDisk)).rejects.toThrow("belongs to another node");
  await join();
  expect(await member()).toMatchObject({ node: "n1" });
});

test("a join token for the name of a member ends the membership", async () => {
  await join();
  await joinWithToken(newDisk);
  expect(await members.list("prod")).toEqual([]);
  await expect(join()).rejects.toThrow("belongs to another node");
});

test("a revocation outlasts `node forget`, and ends with the deletion in Kubernetes", async () => {
  await join();
  await issuer.revoke("n1");
  await issuer.forget("n1");
  await expect(join()).rejects.toThrow("it was revoked");
  await members.remove(await member(), nothing);
  await join();
});

test("remove() keeps a member that is alive, or has joined since the list", async () => {
  await join();
  const listed = await member();
  await join();
  expect(await members.remove(listed, nothing)).toBe(false);
  await store.txn({ success: [putRecord(liveKey("n1"), 1)] });
  expect(await members.remove(await member(), nothing)).toBe(false);
  await issuer.renew("n1", 0, disk.request, "");
});

test("an interrupted removal blocks the name until another one completes it", async () => {
  await join();
  await expect(members.remove(await member(), () => Promise.reject(new Error("crash")))).rejects.toThrow(
    "crash",
  );
  await expect(join(newDisk)).rejects.toThrow("is being forgotten");
  expect(await members.remove(await member(), nothing)).toBe(true);
  await join(newDisk);
});

test.each([
  ["nothing follows", nothing, []],
  ["an operator revokes its name", () => issuer.revoke("n1"), ["trust/nodes/n1"]],
  ["its name joins again", () => join(newDisk), ["trust/members/n1", "trust/nodes/n1"]],
])("the records that remain 31 days after the deletion of a member if %s", async (_, then, kept) => {
  const dayMs = 24 * 3600_000;
  const keysAfter = async (wallDays: number, ranDays: number) => {
    const later = new CertificateIssuer({ store, clock: new ManualClock(Date.now() + wallDays * dayMs) });
    await later.dropEnded(await runFor(store, ranDays * dayMs));
    return (await store.range("trust/")).items.map(({ key }) => key).filter((key) => key.endsWith("/n1"));
  };
  await join();
  await members.remove(await member(), () => issuer.forget("n1"));
  await then();
  expect(await keysAfter(700, 30)).toContain("trust/nodes/n1");
  expect(await keysAfter(32, 2)).toEqual(kept);
});

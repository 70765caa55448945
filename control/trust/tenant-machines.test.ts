/** The tenant of a node, from its token through every way to a further certificate. */
import { expect, test } from "vitest";
import { parseRecord, readKeys } from "../../store/index.ts";
import { openEphemeralFabric } from "../../test/fixtures/ephemeral-fabric.ts";
import { createRequest, requestedKey } from "./authority.ts";
import type { IssuedRecord } from "./issued.ts";
import { isSecret, parseToken } from "./join-token.ts";
import type { TokenSpec } from "./join-tokens.ts";
import { issuedPrefix } from "./keys.ts";
import { nodeOf } from "./node-certificate.ts";

async function open() {
  const fabric = await openEphemeralFabric();
  const token = async (spec: TokenSpec) => (await fabric.issuer.createToken(spec)).text;
  const p1 = await fabric.join("p1", await token({ tenant: "physics" }));
  return { ...fabric, token, p1 };
}

test("a node keeps its tenant when it renews, returns, repeats its join, or joins with an ordinary token", async () => {
  const { issuer, join, token, p1 } = await open();
  const request = createRequest(p1.key);
  expect((await join("p1", p1.token, p1)).tenant).toBe("physics");
  await issuer.renew("p1", 0, request, await requestedKey(request), p1.tenant);
  expect(nodeOf({ ...(await issuer.readmit("p1", request)), key: p1.key })).toMatchObject({
    tenant: "physics",
  });
  expect((await join("p1", await token({}), p1)).tenant).toBe("physics");
  expect((await join("p1", await token({ node: "p1" }))).tenant).toBe("physics");
});

test("neither the secret nor the key of a tenant's machine passes for an ordinary one", async () => {
  const { issuer, store, p1 } = await open();
  const { text, record } = await issuer.createToken({ tenant: "physics", ephemeral: true });
  expect(isSecret(parseToken(text).secret, record.hash)).toBe(false);
  const [issued] = await readKeys(store, [`${issuedPrefix}p1`]);
  expect(issued && parseRecord<IssuedRecord>(issued).keys).not.toContain(
    await requestedKey(createRequest(p1.key)),
  );
});

test("no token takes the name of another owner's node, even with its key", async () => {
  const { join, connect, token, template, p1 } = await open();
  const own = await join("n1", await token({}));
  const spot = await join("spot1", await token({ tenant: "physics", ephemeral: true }));
  await (await connect(spot)).vanish();
  for (const attempt of [
    async () => join("p1", await token({ tenant: "genomics", node: "p1" }), p1),
    async () => join("p1", await token({})),
    async () => join("n1", await token({ tenant: "physics", readmits: true }), own),
    async () => join("spot1", await token({ tenant: "genomics", ephemeral: true })),
    async () => join("spot1", template, spot),
  ])
    await expect(attempt()).rejects.toThrow("a node of another owner has this name");
  expect((await join("spot1", spot.token)).tenant).toBe("physics");
});

test("the next owner of a forgotten name voids the certificate of the former", async () => {
  const { issuer, join, token, p1 } = await open();
  await issuer.forget("p1");
  expect(await issuer.nodesOfTenants()).toEqual([{ node: "p1", tenant: "physics" }]);
  expect((await join("p1", await token({}))).tenant).toBeUndefined();
  await expect(issuer.renew("p1", 0, createRequest(p1.key), "", "physics")).rejects.toThrow("revoked");
  expect(await issuer.nodesOfTenants()).toEqual([]);
});

test("the node of a tenant is no relay", async () => {
  const { connect, registry, p1 } = await open();
  await connect(p1);
  expect(registry.node("p1")?.fabric?.wireguard).toMatchObject({ isRelay: false, isRelayRefused: true });
});

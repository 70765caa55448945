/** Joining and revoking mean the same node as the catalog does, however it is named. Real TLS on loopback. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { systemClock as clock } from "../../base/clock/index.ts";
import { AgentTrust, CertificateIssuer } from "../../control/index.ts";
import { TestFabric } from "../../test/control/fabric.ts";
import { nodeRecord } from "../../test/fixtures/api.ts";
import { trustBackend } from "./trust-backend.ts";

const { id } = nodeRecord("web1");

/** Starts a server and the node `web1`. `stored`: trust records that exist before. */
async function start(stored: Record<string, unknown> = {}) {
  const fabric = new TestFabric();
  const root = mkdtempSync(join(tmpdir(), "heddle-trust-"));
  onTestFinished(() => fabric.close().then(() => rmSync(root, { recursive: true })));
  const issuer = new CertificateIssuer({ store: fabric.store, clock });
  await issuer.authorities.now();
  for (const [key, value] of Object.entries(stored))
    await fabric.store.txn({ success: [{ op: "put", key, value: Buffer.from(JSON.stringify(value)) }] });
  const server = await fabric.server({ trust: issuer });
  const backend = trustBackend({
    issuer,
    registry: server.registry,
    writer: server.writer,
    servers: () => [{ id: "id of the server", name: "S1" }],
    nowMs: () => clock.wallMs(),
    isGathering: async () => false,
    assertMayGrow: async () => {},
    beforeReset: async () => {},
    backup: async () => ({ revision: 0, records: [] }),
  });
  const agent = async (node: string, given?: string) => {
    const token = given ?? (await backend.createToken({})).token;
    const servers = [server.address];
    const trust = await AgentTrust.open({
      node,
      directory: mkdtempSync(join(root, "n")),
      servers,
      clock,
      token,
    });
    onTestFinished(() => trust.close());
    const { client } = fabric.agent(servers, { trust, node: fabric.identity(node, id) });
    await vi.waitUntil(() => client.state.connected || client.state.error, 10_000);
    return { client, trust, refusal: client.state.error?.code };
  };
  const { client: web1, refusal } = await agent("web1");
  expect(refusal).toBeUndefined();
  const generations = async () => {
    const { items } = await fabric.store.range("trust/nodes/");
    return Object.fromEntries(items.map(({ key, value }) => [key, Number(Buffer.from(value))]));
  };
  return { server, issuer, backend, agent, web1, generations };
}

test.each(["web1", "WEB1", id])(
  "revoking %s disconnects web1, and a token for that name admits it again",
  async (node) => {
    const { backend, agent, web1 } = await start();
    await backend.revokeNode(node);
    await vi.waitUntil(() => !web1.state.connected, 10_000);
    const { token } = await backend.createToken({ node });
    expect((await agent("web1", token)).refusal).toBeUndefined();
  },
);

test("a reset whose caller has left keeps the authority, because nobody would get its token", async () => {
  const { backend, issuer } = await start();
  const before = await issuer.authorities.state();
  await expect(backend.resetAuthority(AbortSignal.abort())).rejects.toThrow();
  expect(await issuer.authorities.state()).toEqual(before);
});

test.each(["WEB1", id, "db1", "New"])("a token without a node does not admit %s", async (node) => {
  const { server, agent, web1 } = await start();
  const { fabric: _, ...external } = nodeRecord("DB1");
  await server.writer.upsertNode(external);
  await web1.close();
  expect((await agent(node)).refusal).toBe("CONTROL_TOKEN_REFUSED");
});

test("a certificate whose name leads to another node gets neither a session nor a certificate for HTTPS", async () => {
  const { issuer, agent } = await start();
  const { refusal, trust } = await agent(id, (await issuer.createToken({ node: id })).text);
  expect(refusal).toBe("CONTROL_NODE_NAME_TAKEN");
  await expect(trust.issueServing("")).rejects.toMatchObject({ code: "CONTROL_NODE_NAME_TAKEN" });
});

test("an id that two nodes have revokes neither", async () => {
  const { backend, agent, generations } = await start();
  await agent("renamed");
  await expect(backend.revokeNode(id)).rejects.toThrow("renamed and web1 have this id");
  expect(await generations()).toEqual({});
});

test("a node that was removed from the catalog can be revoked", async () => {
  const { server, backend, web1, generations } = await start();
  await web1.close();
  await server.writer.removeNode("web1");
  await backend.revokeNode("web1");
  expect(await generations()).toEqual({ "trust/nodes/web1": 1 });
});

test("records of earlier releases keep their generations, and a revocation covers every spelling", async () => {
  const { backend, generations } = await start({
    "trust/nodes/web1": 2,
    "trust/nodes/WEB1": 5,
    "trust/issued/WEB1": { generation: 5, keys: [], untilMs: Date.now(), by: "", believes: [] },
  });
  await backend.revokeNode("web1");
  expect(await generations()).toEqual({ "trust/nodes/web1": 3, "trust/nodes/WEB1": 6 });
});

test("a name on the list of relays joins only with a token for that name", async () => {
  const { backend, agent } = await start();
  expect(await backend.allowRelays(["Edge", id])).toEqual({
    allowed: ["edge", "web1"],
    relays: [],
    refused: [],
  });
  expect((await agent("edge")).refusal).toBe("CONTROL_TOKEN_REFUSED");
  const { token } = await backend.createToken({ node: "edge" });
  expect((await agent("edge", token)).refusal).toBeUndefined();
  await expect(backend.allowRelays(["edge,web1"])).rejects.toThrow("separate several nodes with spaces");
});

test("a reset of the authority revokes all earlier tokens", async () => {
  const { backend, issuer } = await start();
  await backend.createToken({});
  await backend.createToken({ role: "server" });
  const { id: ofReset } = await backend.resetAuthority();
  expect(await issuer.tokens.list()).toMatchObject([{ id: ofReset }]);
});

test("a forgotten node can be revoked, because its certificate is still valid", async () => {
  const { server, issuer, backend, web1, generations } = await start();
  await web1.close();
  await server.writer.removeNode("web1");
  await issuer.forget("web1");
  await backend.revokeNode("web1");
  expect(await generations()).toEqual({ "trust/nodes/web1": 1 });
});

test("a revocation ends the tokens for that node, and no others", async () => {
  const { backend, agent } = await start();
  const { token } = await backend.createToken({ node: "web1" });
  await backend.createToken({ node: "web2" });
  await backend.revokeNode("web1");
  expect((await agent("web1", token)).refusal).toBe("CONTROL_TOKEN_REFUSED");
  expect(await backend.tokens()).toMatchObject([{ node: "web2" }]);
});

test("the machine of a server is not revoked", async () => {
  const { backend, generations } = await start();
  await expect(backend.revokeNode("s1")).rejects.toMatchObject({ code: "DAEMON_NODE_IS_SERVER" });
  expect(await generations()).toEqual({});
});

test("a machine that has joined under the name of a server is revoked", async () => {
  const { backend, agent, generations } = await start();
  await agent("s1");
  await backend.revokeNode("s1");
  expect(Object.values(await generations())).toEqual([1]);
});

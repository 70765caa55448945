import { X509Certificate } from "node:crypto";
import { mkdirSync, rmSync, statSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { join } from "node:path";
import { connect } from "node:tls";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { type TestAgent, TestFabric, type TestServer } from "../../test/control/fabric.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { AgentTrust } from "./agent-trust.ts";
import { Authority, createAuthority, createKeyPair } from "./authority.ts";
import { CertificateIssuer } from "./certificate-issuer.ts";
import { invalidCertificates } from "./certificate-keeper.ts";
import { loadIdentity } from "./identity-files.ts";
import { parseToken } from "./join-token.ts";
import { currentKeyPair } from "./node-certificate.ts";
import { parseIdentity, printIdentity } from "./peer-identity.ts";
import { ServingCertificateRenewal } from "./serving-certificate.ts";
import { namesOfNode } from "./serving-names.ts";

const nodeId = "00000000-0000-4000-8000-000000000001";
const code = (expected: string) => expect.objectContaining({ code: expected });

describe("an identity", () => {
  test("is parsed as printed, whatever characters the name contains", () => {
    for (const name of ["n1", "a.b-c", "n/1?x#y", "ü"]) {
      const node = { kind: "node", fabric: "f-1", name, generation: 3 } as const;
      const server = { kind: "server", fabric: "f-1", name } as const;
      for (const identity of [node, server]) expect(parseIdentity(printIdentity(identity))).toEqual(identity);
    }
  });

  test("is not parsed from any other URI", () => {
    for (const uri of [
      "",
      "spiffe://f/node/n1",
      "spiffe://f/node/n/1/2",
      "https://f/server/s",
      "spiffe://f/server/%",
    ])
      expect(parseIdentity(uri)).toBeUndefined();
  });
});

describe("join tokens", () => {
  let clock: ManualClock;
  let issuer: CertificateIssuer;
  let request: string;
  beforeEach(async () => {
    clock = new ManualClock(Date.now());
    issuer = new CertificateIssuer({ store: new MemoryStore({ clock }), clock });
    ({ request } = await createKeyPair());
  });

  async function enroll(text: string, node = "n1") {
    const { id, secret } = parseToken(text);
    return issuer.enroll({ tokenId: id, secret, node, request });
  }

  test("admit nodes up to their number of uses, until they expire", async () => {
    const { text } = await issuer.createToken({ uses: 2, ttlMs: 1000 });
    const [a, b, c] = await Promise.allSettled([enroll(text), enroll(text, "n2"), enroll(text, "n3")]);
    expect([a, b, c].filter(({ status }) => status === "fulfilled")).toHaveLength(2);
    const other = await issuer.createToken({ ttlMs: 1000 });
    clock.jumpWall(1000);
    await expect(enroll(other.text)).rejects.toEqual(code("CONTROL_TOKEN_REFUSED"));
    expect(await issuer.tokens.list()).toEqual([]);
  });

  test("store no secret, and refuse a wrong one", async () => {
    const { text, record } = await issuer.createToken({});
    const token = parseToken(text);
    expect(JSON.stringify(record)).not.toContain(token.secret);
    const otherSecret = token.secret.slice(0, -2) + (token.secret.endsWith("AA") ? "BA" : "AA");
    const wrong = { tokenId: token.id, secret: otherSecret, node: "n1", request };
    await expect(issuer.enroll(wrong)).rejects.toEqual(code("CONTROL_TOKEN_REFUSED"));
    await expect(enroll(text)).resolves.toBeDefined();
  });

  test("can be removed, and can be limited to one node", async () => {
    const gone = await issuer.createToken({});
    expect(await issuer.tokens.remove(gone.record.id)).toBe(true);
    await expect(enroll(gone.text)).rejects.toEqual(code("CONTROL_TOKEN_REFUSED"));
    const { text } = await issuer.createToken({ node: "n7" });
    await expect(enroll(text)).rejects.toThrow(/is for node "n7"/);
    await expect(enroll(text, "n7")).resolves.toBeDefined();
  });

  test("that are malformed are refused, and the error does not contain them", () => {
    for (const text of ["", "heddle1.a.b.c", "hunter2"]) {
      expect(() => parseToken(text)).toThrow(code("CONTROL_TOKEN_INVALID"));
      if (text !== "") expect(() => parseToken(text)).not.toThrow(text);
    }
  });

  test("require a request signed with the sender's own key", async () => {
    const { text } = await issuer.createToken({ uses: 3 });
    const { id, secret } = parseToken(text);
    const lines = request.split("\n");
    lines[3] = [...(lines[3] ?? "")].reverse().join("");
    for (const damaged of ["", lines.join("\n")])
      await expect(issuer.enroll({ tokenId: id, secret, node: "n1", request: damaged })).rejects.toEqual(
        code("CONTROL_REQUEST_INVALID"),
      );
  });
});

describe("over the wire", () => {
  let fabric: TestFabric;
  let directory: string;
  let issuer: CertificateIssuer;
  let trusts: AgentTrust[];
  beforeEach(() => {
    fabric = new TestFabric();
    directory = testDirectory();
    issuer = new CertificateIssuer({ store: fabric.store, clock: systemClock });
    trusts = [];
  });
  afterEach(async () => {
    for (const trust of trusts) await trust.close();
    await fabric.close();
  });

  interface Join {
    readonly token?: string;
    readonly node?: string;
    readonly as?: string;
  }

  async function agentOf(server: TestServer, { token, node = "n1", as = node }: Join): Promise<TestAgent> {
    const trust = await AgentTrust.open({
      node,
      directory: join(directory, node),
      servers: [server.address],
      clock: systemClock,
      ...(token !== undefined && { token }),
    });
    trusts.push(trust);
    return fabric.agent([server.address], { trust, node: fabric.identity(as, nodeId) });
  }

  const connected = ({ client }: TestAgent) => vi.waitFor(() => expect(client.state.connected).toBe(true));
  const refusedBy = ({ client }: TestAgent, expected: string) =>
    vi.waitFor(() => expect(client.state.error?.code).toBe(expected));

  test("a token admits a node once; afterwards its certificate does, also at another server", async () => {
    const server = await fabric.server({ trust: issuer });
    const { text } = await issuer.createToken({});
    const first = await agentOf(server, { token: text });
    await connected(first);
    expect(statSync(join(directory, "n1", "identity.json")).mode & 0o777).toBe(0o600);
    await first.client.close();
    const other = await fabric.server({
      trust: new CertificateIssuer({ store: fabric.store, clock: systemClock }),
    });
    const second = await agentOf(other, {});
    await connected(second);
    expect(await issuer.tokens.list()).toEqual([]);
  });

  test("peers without a token or certificate, or in plain text, are refused", async () => {
    const server = await fabric.server({ trust: issuer });
    await refusedBy(await agentOf(server, {}), "CONTROL_NO_IDENTITY");
    await refusedBy(fabric.agent([server.address]), "CONTROL_UNAVAILABLE");
    expect(server.registry.nodes()).toEqual([]);
  });

  test("a node can act only for itself", async () => {
    const server = await fabric.server({ trust: issuer });
    const { text } = await issuer.createToken({});
    await refusedBy(await agentOf(server, { token: text, as: "n2" }), "CONTROL_IDENTITY_REFUSED");
    expect(server.registry.nodes()).toEqual([]);
  });

  test("a name that is in the catalog needs a token of its own", async () => {
    const server = await fabric.server({ trust: issuer });
    const { text } = await issuer.createToken({ uses: 2 });
    const first = await agentOf(server, { token: text });
    await connected(first);
    await first.client.close();
    rmSync(join(directory, "n1"), { recursive: true });
    await refusedBy(await agentOf(server, { token: text }), "CONTROL_TOKEN_REFUSED");
    const named = await issuer.createToken({ node: "n1" });
    await connected(await agentOf(server, { token: named.text }));
  });

  test("a revoked node is disconnected immediately, and refused until it is admitted again", async () => {
    const server = await fabric.server({ trust: issuer });
    const { text } = await issuer.createToken({});
    const agent = await agentOf(server, { token: text });
    await connected(agent);
    await issuer.revoke("n1");
    await vi.waitFor(() => expect(agent.client.state.connected).toBe(false));
    await vi.waitFor(() =>
      expect(server.events).toContainEqual(
        expect.objectContaining({ kind: "peerRefused", why: "node n1 was revoked" }),
      ),
    );
    expect(agent.client.state.connected).toBe(false);
    await agent.client.close();
    const later = await fabric.server({ trust: issuer });
    const again = await agentOf(later, {});
    await vi.waitFor(() => expect(later.events.some(({ kind }) => kind === "peerRefused")).toBe(true));
    expect(again.client.state.connected).toBe(false);
    await again.client.close();
    rmSync(join(directory, "n1"), { recursive: true });
    const named = await issuer.createToken({ node: "n1" });
    await connected(await agentOf(later, { token: named.text }));
  });

  test("a server of another fabric is not trusted, because its authority is not the token's", async () => {
    const store = new MemoryStore({ clock: systemClock });
    const server = await fabric.server({ trust: new CertificateIssuer({ store, clock: systemClock }) });
    const { text } = await issuer.createToken({});
    await refusedBy(await agentOf(server, { token: text }), "CONTROL_IDENTITY_REFUSED");
    expect(await issuer.tokens.list()).toHaveLength(1);
  });

  test("a certificate that is expired, of a server or from another authority is refused", async () => {
    const server = await fabric.server({ trust: issuer });
    const { authority: own } = await issuer.authorities.now();
    const foreign = new Authority(await createAuthority(own.fabric, Date.now()));
    const node = { kind: "node", fabric: own.fabric, name: "n1", generation: 0 } as const;
    const dayMs = 24 * 3600_000;
    const { key, request } = await createKeyPair();
    const chains = await Promise.all([
      foreign.issue(request, node, dayMs, Date.now()),
      own.issue(request, { kind: "server", fabric: own.fabric, name: "n1" }, dayMs, Date.now()),
      own.issue(request, node, dayMs, Date.now() - 2 * dayMs),
      own.issue(request, { ...node, fabric: "other" }, dayMs, Date.now()),
    ]);
    const port = Number(server.address.split(":").at(-1));
    for (const cert of chains) {
      const socket = connect({
        host: "127.0.0.1",
        port,
        key,
        cert,
        ALPNProtocols: ["h2"],
        rejectUnauthorized: false,
      });
      socket.on("error", () => undefined);
      await new Promise((resolve) => socket.once("close", resolve));
    }
    expect(server.events.filter(({ kind }) => kind === "peerRefused")).toHaveLength(chains.length);
  });

  test("a connection that closes without a byte, as the probe of a standby server does, is not logged", async () => {
    const server = await fabric.server({ trust: issuer });
    const port = Number(server.address.split(":").at(-1));
    for (const bytes of ["", "no handshake"]) {
      const socket = connectTcp(port, "127.0.0.1").end(bytes);
      await new Promise((resolve) => socket.on("error", resolve).on("close", resolve).resume());
    }
    const refusals = () => server.events.filter(({ kind }) => kind === "peerRefused");
    await vi.waitFor(() => expect(refusals()).toMatchObject([{ why: expect.stringContaining("SSL") }]));
  });

  test("a node that has become a server does not report the end of its former certificate", async () => {
    const server = await fabric.server({ trust: issuer });
    const { text: token } = await issuer.createToken({ uses: 1 });
    await connected(await agentOf(server, { token, node: "n1" }));
    const reported = async (servers: readonly string[]) => {
      const clock = new ManualClock();
      clock.jumpWall(Date.now() + 3 * 24 * 3600_000 - clock.wallMs());
      const trust = await AgentTrust.open({ node: "n1", servers, clock, directory: join(directory, "n1") });
      trusts.push(trust);
      return [invalidCertificates(clock).length, trust.untilMs !== undefined];
    };
    expect(await reported([server.address])).toEqual([1, true]);
    expect(await reported([])).toEqual([0, false]);
  });

  test("a certificate for HTTPS names the node and its own addresses, and grants no access", async () => {
    const server = await fabric.server({ trust: issuer });
    const { text } = await issuer.createToken({ uses: 2 });
    const options = { node: "n1", servers: [server.address], clock: systemClock, directory, token: text };
    const trust = await AgentTrust.open(options);
    trusts.push(trust);
    const { request, key } = await createKeyPair();
    await expect(trust.issueServing(request)).rejects.toEqual(code("CONTROL_NO_IDENTITY"));
    const agent = fabric.agent([server.address], { trust, node: fabric.identity("n1", nodeId) });
    await connected(agent);
    const { chain } = await trust.issueServing(request);
    const shown = new X509Certificate(chain);
    for (const name of ["n1", "n1.node.consul", "n1.node.dc1.consul", "localhost"])
      expect(shown.checkHost(name), name).toBe(name);
    for (const ip of ["127.0.0.1", "::1", "192.0.2.7"]) expect(shown.checkIP(ip), ip).toBe(ip);
    expect(shown.checkHost("server.dc1.consul")).toBeUndefined();

    const other = await agentOf(server, { token: text, node: "n2" });
    await connected(other);
    const later = new X509Certificate((await trust.issueServing(request)).chain);
    expect(later.checkIP("192.0.2.7")).toBeUndefined();

    const socket = connect({
      port: Number(server.address.split(":").at(-1)),
      host: "127.0.0.1",
      key,
      cert: chain,
      ALPNProtocols: ["h2"],
      rejectUnauthorized: false,
    });
    socket.on("error", () => undefined);
    await new Promise((resolve) => socket.once("close", resolve));
    expect(server.events).toContainEqual(expect.objectContaining({ kind: "peerRefused" }));
  });

  test("the HTTPS certificate is kept, renewed on request, and retried after a refusal", async () => {
    const failures: unknown[] = [];
    let refusals = 1;
    const open = (mustName: readonly string[]) =>
      ServingCertificateRenewal.open({
        directory,
        mustName,
        clock: systemClock,
        onFailure: (error) => failures.push(error),
        issue: async (request) => {
          if (refusals-- > 0) throw new Error("not now");
          return issuer.issueServing(namesOfNode("n1", "dc1", [parseIp("192.0.2.7")]), request);
        },
      });
    const renewal = await open([]);
    onTestFinished(() => renewal.close());
    expect(renewal.current).toBeUndefined();
    await vi.waitFor(() => expect(renewal.current).toBeDefined());
    expect(failures).toHaveLength(1);
    refusals = 1;
    const again = await open(["192.0.2.7", "169.254.1.1"]);
    onTestFinished(() => again.close());
    expect(again.current).toEqual(renewal.current);
    await again.renew();
    expect([failures.length, again.current]).toEqual([2, renewal.current]);
    await again.renew();
    expect(again.current).not.toEqual(renewal.current);
    const moved = await open(["192.0.2.8"]);
    onTestFinished(() => moved.close());
    await vi.waitFor(() => expect(moved.current).not.toEqual(again.current));
  });

  test("a certificate for HTTPS outlives a revocation by a day at most, and 17 hours without a server", async () => {
    const clock = new ManualClock(Date.now());
    const hourMs = 3600_000;
    const issued: string[] = [];
    const renewal = await ServingCertificateRenewal.open({
      mustName: [],
      clock,
      onFailure: () => undefined,
      issue: async (request) => {
        const names = namesOfNode("n1", "dc1", []);
        const made = await new CertificateIssuer({ store: fabric.store, clock }).issueServing(names, request);
        issued.push(made.chain);
        return made;
      },
    });
    onTestFinished(() => renewal.close());
    const renewed = (count: number) => vi.waitFor(() => expect(issued).toHaveLength(count));
    await renewed(1);
    const endMs = Date.parse(new X509Certificate(issued[0] ?? "").validTo);
    expect((endMs - clock.wallMs()) / hourMs).toBeCloseTo(24, 1);
    await clock.advance(7 * hourMs);
    await renewed(2);
    expect((endMs - clock.wallMs()) / hourMs).toBeGreaterThan(16.9);
  });

  test("certificates are renewed before they expire, and the node stays connected", async () => {
    const short = new CertificateIssuer({
      store: fabric.store,
      clock: systemClock,
      limits: { nodeCertificateMs: 60_000 },
    });
    const server = await fabric.server({ trust: short });
    const { text } = await issuer.createToken({});
    const events: string[] = [];
    // Valid from five minutes before it was issued: two thirds of its lifetime are over immediately.
    const trust = await AgentTrust.open({
      node: "n1",
      directory: join(directory, "n1"),
      servers: [server.address],
      clock: systemClock,
      token: text,
      log: (event) => events.push(event.kind === "certified" ? event.how : event.kind),
    });
    trusts.push(trust);
    const agent = fabric.agent([server.address], { trust, node: fabric.identity("n1", nodeId) });
    await connected(agent);
    await vi.waitFor(() => expect(events.slice(0, 2)).toEqual(["enrolled", "renewed"]));
  });

  test("a node that cannot save its certificates uses them, and can still return with the key on its disk", async () => {
    const server = await fabric.server({ trust: issuer });
    await connected(await agentOf(server, { token: (await issuer.createToken({})).text }));
    const files = join(directory, "n1");
    const saved = (await loadIdentity(files)) ?? expect.unreachable();
    const blocker = join(files, "identity.json.new");
    mkdirSync(blocker);
    const clock = new ManualClock(Date.now());
    const events: string[] = [];
    const log = (event: { kind: string }) => events.push(event.kind);
    const trust = await AgentTrust.open({
      node: "n1",
      directory: files,
      servers: [server.address],
      clock,
      log,
    });
    trusts.push(trust);
    for (let renewals = 1; renewals <= 3; renewals++) {
      trust.applySummary({ signs: "another", believed: [] });
      await clock.advance(10_000);
      await vi.waitFor(() => expect(events).toEqual(Array(renewals).fill("certified")));
    }
    expect(await loadIdentity(files)).toEqual(saved);
    await issuer.readmit("n1", currentKeyPair(saved).request);

    rmSync(blocker, { recursive: true });
    await vi.waitFor(async () => {
      await clock.advance(10_000);
      expect((await loadIdentity(files))?.chain).not.toBe(saved.chain);
    });
  });

  test("a certificate for HTTPS is used although it cannot be saved", async () => {
    mkdirSync(join(directory, "serving.json.new"));
    const renewal = await ServingCertificateRenewal.open({
      directory,
      mustName: [],
      clock: systemClock,
      onFailure: (error) => expect.unreachable(String(error)),
      issue: (request) => issuer.issueServing(namesOfNode("n1", "dc1", []), request),
    });
    onTestFinished(() => renewal.close());
    await vi.waitFor(() => expect(renewal.current).toBeDefined());
  });
});

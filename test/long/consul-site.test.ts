/**
 * A Consul site of three servers and one client agent moves to Heddle, back, and there again, while Patroni, consul-template, HAProxy
 * and the clients of `consul-traffic.ts` use it. Consul has ACLs, gossip encryption and TLS. The tests follow each other.
 *
 * `--silent=false` shows the longest wait and the number of reset connections for each command.
 */
import { randomBytes, randomUUID } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { type Background, run, waitFor } from "../lab/command.ts";
import { compiledConsulTemplate } from "../lab/compiled-consul-template.ts";
import { nowMs } from "../lab/consul-connection.ts";
import { ConsulSite, consulProgram } from "../lab/consul-site.ts";
import {
  ConsulTraffic,
  counterKey,
  type Span,
  stageKey,
  type TrafficEvent,
  writtenPrefix,
} from "../lab/consul-traffic.ts";
import type { Host } from "../lab/host.ts";
import { Patroni } from "../lab/patroni.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-consul-site-"));
const path = (name: string) => join(directory, name);
const token = randomUUID();
const rules = `key_prefix "traffic/" { policy = "write" }
key_prefix "service/pg/" { policy = "write" }
session_prefix "" { policy = "write" }
service_prefix "" { policy = "write" }
node_prefix "" { policy = "read" }
agent_prefix "" { policy = "read" }`;
const template = `{{ key "${stageKey}" }}{{ range service "web" }} {{ .Address }}:{{ .Port }}{{ end }}`;
const haproxyConfig = `global
  stats socket ${path("haproxy.sock")}
defaults
  timeout connect 5s
  timeout client 5s
  timeout server 5s
resolvers consul
  nameserver consul 127.0.0.1:8600
  accepted_payload_size 8192
  hold valid 1s
  hold obsolete 1s
listen web
  bind 127.0.0.1:80
  server-template web 3 _web._tcp.service.consul resolvers consul resolve-prefer ipv4 init-addr none
backend steady
  server-template steady 1 _steady._tcp.service.consul resolvers consul resolve-prefer ipv4 init-addr none
`;
/** A lock whose session cannot return to Consul is free after twice its TTL and its lock delay, unless its holder releases it. */
const patiently = { timeout: 120_000, interval: 500 };

let site: ConsulSite;
let s1: Host;
let c1: Host;
let primary: Patroni;
let replica: Patroni;
let primarySession: string;
let haproxy: Background;
let consulTemplate: Background;
let traffic: ConsulTraffic;
let web: { readonly host: Host; readonly port: number } | undefined;
/** The commands that turn the redirect on, which resets the open connections to Consul. */
const redirects: Span[] = [];
let longSession: string | undefined;
let wayBack: Span | undefined;

const overlap = (a: Span, b: Span) => a.startMs < b.endMs && b.startMs < a.endMs;
const leader = async () => (await site.ask(s1, "GET /v1/kv/service/pg/leader"))[0];
const answering = async () => [...new Set(await Promise.all(site.hosts.map((host) => site.answering(host))))];

function register(host: Host, Name: string, Port: number): Promise<void> {
  const Check = { TTL: "1h", Status: "passing" };
  return site.ask(host, "PUT /v1/agent/service/register", { Name, Port, Check }, { token });
}

/** Returns Consul's settings for TLS and gossip encryption. */
function encryption(): object {
  const request = [
    "openssl",
    "req",
    "-x509",
    "-newkey",
    "ec",
    "-pkeyopt",
    "ec_paramgen_curve:P-256",
    "-nodes",
  ];
  const files = (name: string) => [
    "-subj",
    `/CN=${name}`,
    "-keyout",
    path(`${name}.key`),
    "-out",
    path(`${name}.pem`),
  ];
  run([...request, ...files("ca")]);
  const signed = ["-CA", path("ca.pem"), "-CAkey", path("ca.key")];
  for (const role of ["server", "client"])
    run([...request, ...files(role), ...signed, "-addext", `subjectAltName=DNS:${role}.east.consul`]);
  return {
    encrypt: randomBytes(32).toString("base64"),
    ca_file: path("ca.pem"),
    verify_incoming: true,
    verify_outgoing: true,
    verify_server_hostname: true,
  };
}

/** Returns the addresses of a backend's servers that are not in maintenance. */
async function haproxyServers(backend: string): Promise<string[]> {
  const state = await readText(connect(path("haproxy.sock")).end(`show servers state ${backend}\n`));
  const rows = state.split("\n").map((line) => line.split(" "));
  return rows.filter((row) => row[1] === backend && row[5] === "2").map((row) => `${row[4]}:${row[18]}`);
}

/** Runs `heddle consul …`, and prints what the clients have noticed. */
async function move(line: string): Promise<Span> {
  const startMs = nowMs();
  const { heldMs } = await site.move(line);
  const span = { startMs, endMs: nowMs() };
  await waitFor("the waiting writers", () => clientsSince("written", span.endMs) === 2 * site.hosts.length);
  const during = (kind: TrafficEvent["kind"]) => traffic.events(kind).filter((each) => overlap(each, span));
  const longest = (events: Span[]) => Math.round(Math.max(0, ...events.map((e) => e.endMs - e.startMs)));
  const resets = during("reset").map(({ client }) => client);
  console.log(
    `${line}: took ${longest([span])} ms, held ${Math.round(heldMs ?? 0)} ms; longest request ${longest(during("answered"))} ms,`,
    `longest lookup ${longest(during("resolved"))} ms; ${resets.length} requests reset: ${resets.join(", ")}`,
  );
  return span;
}

function clientsSince(kind: TrafficEvent["kind"], sinceMs: number): number {
  return new Set(traffic.events(kind).flatMap((each) => (each.startMs > sinceMs ? each.client : []))).size;
}

/** Changes a key, moves the service `web` to the next host, writes a row, and waits until every client has followed. */
async function expectClientsToFollow(stage: string): Promise<void> {
  const sinceMs = nowMs();
  const port = (web?.port ?? 8000) + 1;
  const host = site.hosts[port % site.hosts.length] ?? s1;
  await site.ask(s1, `PUT /v1/kv/${stageKey}`, stage);
  await register(host, "web", port);
  if (web) await site.ask(web.host, "PUT /v1/agent/service/deregister/web");
  web = { host, port };
  primary.sql(`insert into stages values ('${stage}')`);
  const ofClients = async () => ({
    rendered: readFileSync(path("rendered"), "utf8"),
    balanced: await haproxyServers("web"),
    replicated: replica.sql(`select name from stages where name = '${stage}'`),
    watchers: new Set(traffic.events("seen").flatMap(({ text, client }) => (text === stage ? client : [])))
      .size,
    counters: clientsSince("counted", sinceMs),
    resolvers: clientsSince("resolved", sinceMs),
  });
  await expect.poll(ofClients, patiently).toEqual({
    rendered: `${stage} ${host.address}:${port}`,
    balanced: [`${host.address}:${port}`],
    replicated: stage,
    watchers: site.hosts.length,
    counters: site.hosts.length,
    resolvers: 2 * site.hosts.length,
  });
  const passedOn = () => traffic.events("held").flatMap((each) => (each.startMs > sinceMs ? each.text : []));
  await expect.poll(passedOn, patiently).toEqual(expect.arrayContaining(["short", "command"]));
  // The next switch then finds a holder of `long` whose session began on this side.
  await waitFor("a new holder of the long lock", hasNewLongHolder, patiently.timeout);
}

async function hasNewLongHolder(): Promise<boolean> {
  const [{ Session }] = await site.ask(s1, "GET /v1/kv/traffic/long");
  const [{ Name }] = await site.ask(s1, `GET /v1/session/info/${Session}`);
  if (Session === longSession || Name !== "contender") return false;
  longSession = Session;
  return true;
}

async function expectNoLostWrite(): Promise<void> {
  const written = traffic.events("written").map(({ text }) => text);
  const counted = traffic.events("counted").map(({ text }) => Number(text));
  const keys: { Key: string; Value: string }[] = await site.ask(c1, `GET /v1/kv/${writtenPrefix}?recurse`);
  const values = new Map(keys.map(({ Key, Value }) => [Key, atob(Value)]));
  expect
    .soft(
      written.filter((key) => values.get(key) !== key),
      "lost writes",
    )
    .toEqual([]);
  expect
    .soft(
      counted.filter((value, at) => counted.indexOf(value) !== at),
      "counted twice",
    )
    .toEqual([]);
  expect
    .soft(await site.ask(c1, `GET /v1/kv/${counterKey}?raw`))
    .toBeGreaterThanOrEqual(Math.max(...counted));
  const seen = traffic.events("seen").filter(({ client }) => client.endsWith("counter watcher"));
  const wentBack = seen.filter(
    ({ client, text }, at) => seen[at - 1]?.client === client && Number(seen[at - 1]?.text) > Number(text),
  );
  expect.soft(wentBack, "values that went back").toEqual([]);
}

function expectNoFailure(): void {
  expect.soft(traffic.events("failed"), "failures").toEqual([]);
  const resets = traffic.events("reset");
  const excused = redirects.flatMap((span) => {
    const during = resets.filter((each) => overlap(each, span));
    return during.filter((each) => during.find(({ client }) => client === each.client) === each);
  });
  expect
    .soft(
      resets.filter((each) => !excused.includes(each)),
      "resets beyond one per redirect",
    )
    .toEqual([]);
  const lost = traffic.events("lost").filter((each) => !(wayBack && overlap(each, wayBack)));
  expect.soft(lost, "sessions lost other than on the way back").toEqual([]);
}

/** A second holder of the lock `command` is a failure of its client. */
function expectSingleHolders(): void {
  for (const lock of ["short", "long"]) {
    const holds = traffic.events("held").filter(({ text }) => text === lock);
    const shared = holds.filter((each) => holds.some((other) => other !== each && overlap(each, other)));
    expect.soft(shared, `two holders of ${lock}`).toEqual([]);
  }
}

async function expectUndisturbedPrograms(): Promise<void> {
  expect.soft((await leader()).Session, "session of Patroni's primary").toBe(primarySession);
  expect.soft(primary.process.stderr).not.toMatch(/demot/i);
  expect.soft(replica.process.stderr).not.toMatch(/promot/i);
  expect.soft(await haproxyServers("steady")).toEqual([`${s1.address}:443`]);
  expect.soft(haproxy.stderr).not.toMatch(/steady.* (?:DOWN|no server available)/);
  expect.soft(consulTemplate.running, consulTemplate.stderr).toBe(true);
}

beforeAll(async () => {
  const shared = { ...encryption(), client_addr: "0.0.0.0" };
  site = await ConsulSite.open({
    hosts: ["s1", "s2", "s3", "c1"],
    consul({ name }) {
      const role = name.startsWith("s") ? "server" : "client";
      // Consul's default, because the test expects no election on a busy machine.
      const performance = { raft_multiplier: 5 };
      return { ...shared, performance, cert_file: path(`${role}.pem`), key_file: path(`${role}.key`) };
    },
  });
  [s1, c1] = [site.host("s1"), site.host("c1")];
  await site.ask(s1, "PUT /v1/acl/policy", { Name: "clients", Rules: rules });
  await site.ask(s1, "PUT /v1/acl/token", { SecretID: token, Policies: [{ Name: "clients" }] });
  await site.ask(s1, `PUT /v1/kv/${counterKey}`, "0");
  await site.ask(s1, `PUT /v1/kv/${stageKey}`, "first");
  await register(s1, "steady", 443);

  primary = new Patroni(c1, token);
  primarySession = await waitFor(
    "Patroni's primary",
    async () => (await leader()).Session,
    patiently.timeout,
  );
  replica = new Patroni(site.host("s2"), token);
  primary.sql("create table stages (name text)");
  writeFileSync(path("haproxy.cfg"), haproxyConfig);
  writeFileSync(path("template"), template);
  const names = { "steady.service.consul": s1.address, "master.pg.service.consul": c1.address };
  for (const host of site.hosts)
    for (const [name, address] of Object.entries(names))
      await waitFor(`${name} on ${host.name}`, () => site.dig(host, name).join() === address);
  haproxy = c1.start(["haproxy", "-db", "-f", path("haproxy.cfg")]);
  consulTemplate = site
    .host("s3")
    .start(
      [
        join(compiledConsulTemplate.path, "consul-template"),
        "-template",
        `${path("template")}:${path("rendered")}`,
      ],
      {
        CONSUL_TOKEN: token,
        CONSUL_HTTP_TOKEN: token,
      },
    );
  traffic = new ConsulTraffic(site.hosts, directory, { token, consul: consulProgram(), names });
});

afterEach(async () => {
  await expectNoLostWrite();
  expectNoFailure();
  expectSingleHolders();
});

afterAll(async () => {
  await site?.dispose();
  rmSync(directory, { recursive: true, force: true });
});

test("Heddle starts and imports beside Consul, and no client notices", async () => {
  await site.startHeddle();
  await move("import");
  await expectClientsToFollow("beside");
  expect(await answering()).toEqual(["Consul"]);
  await expectUndisturbedPrograms();
});

test("the switch keeps every write, lock and watch, and Patroni's primary", async () => {
  redirects.push(await move("switch"));
  expect(await answering()).toEqual(["Heddle"]);
  await expectClientsToFollow("switched");
  await expectUndisturbedPrograms();
});

test("the way back keeps every write, and no lock gets a second holder", async () => {
  wayBack = await move("switch --back");
  expect(await answering()).toEqual(["Consul"]);
  expect(site.hosts.filter((host) => site.isRedirected(host))).toEqual([]);
  await expectClientsToFollow("returned");
  // Consul cannot take the session of this lock's holder, which began on Heddle.
  expect(traffic.events("lost").map(({ text }) => text)).toContain("long");
  await expectUndisturbedPrograms();
});

test("the second switch does as well as the first", async () => {
  redirects.push(await move("switch"));
  expect(await answering()).toEqual(["Heddle"]);
  await expectClientsToFollow("switched again");
  await expectUndisturbedPrograms();
});

test("no client notices the end of Consul and the finish", async () => {
  await site.stopConsul();
  await move("finish");
  await expectClientsToFollow("finished");
  await expectUndisturbedPrograms();
});

test("the servers' own etcd takes a transaction of 128 operations", async () => {
  const nodes = (Verb: string) =>
    Array.from({ length: 128 }, (_, at) => ({
      Node: { Verb, Node: { Node: `e${at}`, Address: "192.0.2.1" } },
    }));
  expect((await site.ask(c1, "PUT /v1/txn", nodes("set"))).Results).toHaveLength(128);
  await site.ask(c1, "PUT /v1/txn", nodes("delete"));
  expect(await site.ask(s1, "GET /v1/catalog/nodes")).toHaveLength(site.hosts.length);
});

test("Patroni changes its primary on request, with Heddle alone", async () => {
  await traffic.stop();
  console.log(
    `${traffic.events("written").length} writes, ${traffic.events("resolved").length} lookups,`,
    `${traffic.events("held").length} holds of locks, ${traffic.events("lost").length} sessions lost on the way back`,
  );
  expect(await primary.switchOver(replica)).toContain("Successfully switched over");
  await expect
    .poll(() => site.dig(s1, "master.pg.service.consul"), patiently)
    .toEqual([replica.host.address]);
  expect(replica.sql("select count(*), pg_is_in_recovery() from stages")).toBe("5|f");
});

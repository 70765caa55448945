/**
 * The data of every release opens whole: its data directories, its complete backup and its snapshot of the user data.
 * Each response must contain all that the release itself showed (`test/fixtures/releases.ts`), and may have more fields.
 *
 * The hosts' wall clocks show the time of the freezing, so no certificate or token in the data ever expires.
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ApiClient, type ProcessStatus } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { stopEtcd } from "../../daemon/server/replication/member/member-host.ts";
import { hostInterfaceName } from "../../overlay/index.ts";
import manifest from "../../package.json" with { type: "json" };
import { copyFormat3, format3 } from "../fixtures/format-3.ts";
import {
  type FrozenRelease,
  frozenVersions,
  journalRecords,
  managementToken,
  type Responses,
  shopToken,
  unpackRelease,
} from "../fixtures/releases.ts";
import { AgeingLab } from "../lab/ageing/ageing-lab.ts";
import { tryRun } from "../lab/command.ts";
import { Container } from "../lab/container.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { startAgent, startServer } from "../lab/start.ts";

// biome-ignore lint/suspicious/noExplicitAny: the responses of all releases have no common type
type Json = any;

/** The fields that describe running processes, or are derived from others. */
const liveFields = new Set([
  "alive",
  "version",
  "capabilities",
  "state",
  "problems",
  "gateways",
  "announcers",
  "earlierNodes",
  "roundTripMs",
  "ageMs",
  "longerLeases",
  "instances",
  "changedAtMs",
  "certificateExpiresAtMs",
  "Hash",
]);

const userPaths = /^(?:kv|query|health\/service\/(?:print|declared)|heddle\/(?:policies|sets|history-rules))/;
const completePaths =
  /^(?:acl|heddle\/(?:networks|bgp|peers|routes|links|admitted|exports|relays|authority|encryption|lease-lengths|tenant-tokens))/;

/** Leaves out the fields that `isLeftOut` selects, at any depth. */
function without(value: unknown, isLeftOut: (key: string, value: Json) => boolean): Json {
  return JSON.parse(JSON.stringify(value, (key, each) => (key && isLeftOut(key, each) ? undefined : each)));
}

/** Sorts a list, and leaves out the addresses that a node takes for itself at its start. */
function inOrder(body: Json): Json {
  if (!Array.isArray(body)) return body;
  const idOf = (entry: Json): string => entry.AccessorID ?? entry.ID ?? entry.id ?? entry.ip ?? "";
  return body
    .filter(({ network, owner }) => network !== "default" && owner?.containerId !== "heddle:node")
    .toSorted((a, b) => idOf(a).localeCompare(idOf(b)));
}

/** Returns the stored part of a response. A node that joins writes its records again, so only keys keep their ModifyIndex. */
function storedPart(path: string, body: unknown): Json {
  const isRewritten = (key: string) => key === "ModifyIndex" && !path.startsWith("kv/");
  return without(inOrder(body), (key, value) => liveFields.has(key) || isRewritten(key) || isEmpty(value));
}

/** The API's forms for "none" have changed between releases. */
function isEmpty(value: unknown): boolean {
  return value === "" || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
}

function apiOf(host: Host, socket = "api.sock", token = managementToken): ApiClient {
  return new ApiClient({ kind: "unix", path: join(host.runDir, socket) }, { token });
}

/** Waits until the response to each path contains the expected one. A release has shown `null` for a path that it lacked. */
async function expectResponses(api: ApiClient, responses: Responses): Promise<void> {
  for (const [path, body] of Object.entries(responses)) {
    if (body === null) continue;
    const read = () => api.json("GET", `/v1/${path}`);
    const stored = async () => inOrder(await read());
    // A further field would change what a policy allows.
    if (path === "heddle/policies") await expect.poll(read, { message: path }).toEqual(body);
    else await expect.poll(stored, { message: path }).toMatchObject(storedPart(path, body));
  }
}

/** Returns the responses that a backup brings back: no locks, no keys with a TTL, and no indexes. */
function backedUp({ fabric }: FrozenRelease, ...paths: readonly RegExp[]): Responses {
  const chosen = Object.entries(fabric).filter(([path]) => paths.some((each) => each.test(path)));
  const responses = without(Object.fromEntries(chosen), (key) =>
    /^(?:Session|(?:Create|Modify|Lock)Index)$/.test(key),
  );
  responses["kv/?recurse"] = responses["kv/?recurse"].filter(({ Key }: Json) => Key !== "workers/7");
  return responses;
}

function dockerRecords(status: unknown): Json {
  const { networks, endpoints } = Object(
    (status as ProcessStatus).components.find(({ name }) => name === "docker-driver")?.details,
  );
  return { networks, endpoints };
}

/** Gives each container of the node its interface, as containers keep running during an upgrade. */
function runContainers(host: Host): void {
  const requests = journalRecords<Json>(host.dataDir, "endpoint/").map(({ request }) => request);
  const names = requests
    .filter(({ origin }) => origin.plugin !== "peer")
    .map(({ containerId, ifname }) => hostInterfaceName(containerId, ifname));
  const input = names.map((name) => `link add ${name} type veth peer name c${name}\n`).join("");
  host.run(["ip", "-batch", "-"], { input });
}

/** The clocks move at once; only running processes would need the wait. No timer moves, so no process needs the lab's module. */
function setClocks(lab: AgeingLab, hosts: readonly Host[], wallMs: number): void {
  void lab.move(hosts, { wallMs: wallMs - Date.now() });
  for (const host of hosts) host.environment = { ...host.environment, NODE_OPTIONS: "" };
}

let emptySnapshot: Uint8Array;

beforeAll(async () => {
  const lab = new Lab();
  const host = lab.addHost("empty", 1);
  await startServer(host);
  emptySnapshot = (await apiOf(host, "server.sock").send("GET", "/v1/snapshot")).body;
  await lab.dispose();
});

test("every minor release before this one is frozen", () => {
  const [, minor] = manifest.version.split(".").map(Number);
  const released = Array.from({ length: Number(minor) - 1 }, (_, index) => `0.${index + 1}.0`);
  expect(frozenVersions()).toEqual(expect.arrayContaining(released));
});

describe.each(frozenVersions())("the data of release %s", (version) => {
  const options = ["--acl", "deny"];
  let lab: AgeingLab;
  let n1: Host;
  let n2: Host;
  let restored: Host;
  let frozen: FrozenRelease;

  beforeAll(async () => {
    lab = new AgeingLab();
    frozen = unpackRelease(version, lab.directory);
    [n1, n2, restored] = [lab.addHost("n1", 1), lab.addHost("n2", 1), lab.addHost("restored", 2)];
    setClocks(lab, [n1, n2, restored], frozen.frozenAtMs);
    for (const host of [n1, n2]) {
      cpSync(join(frozen.directory, host.name), host.dataDir, { recursive: true });
      runContainers(host);
    }
    const docker = ["--no-docker", "--docker-plugin-dir", n1.binDir];
    await startServer(n1, { role: "up", options: [...options, "--node", "n1", ...docker] });
    await startAgent(n2, { servers: [n1], options: ["--no-docker", "--zone", "rack2"] });
  });
  afterAll(async () => {
    await n1.dispose();
    tryRun(["umount", join(n1.runDir, "peers.netns")]);
    await lab.dispose();
  });

  test("the nodes join again without a token, and have their addresses, services and checks", async () => {
    for (const [host, node] of [
      [n1, frozen.nodes.n1],
      [n2, frozen.nodes.n2],
    ] as const) {
      const server = async () =>
        (await apiOf(host).status()).components.find(({ name }) => name === "server");
      await expect.poll(server).toMatchObject({ state: "ok" });
      await expectResponses(apiOf(host), { ...node, "heddle/status": null });
    }
  });

  test("the store has all its records", async () => {
    await expectResponses(apiOf(n1), frozen.fabric);
    const { components } = await apiOf(n1).status();
    expect(components.find(({ name }) => name === "registry")?.details).toMatchObject({ damaged: 0 });
  });

  test("the finish of the upgrade keeps all records", async () => {
    expect(n1.run(n1.heddle("upgrade", "finish", "--yes"))).toMatch(/^finished the upgrade/);
    await expectResponses(apiOf(n1), frozen.fabric);
  });

  test("a token has its rights, and no others", () => {
    const read = (key: string) =>
      n1.run(["curl", "-sS", "--oauth2-bearer", shopToken, `127.0.0.1:8500/v1/kv/${key}?raw`]);
    expect(read("shop/colour")).toBe("green");
    expect(read("app/mode")).toMatch(/Permission denied/);
  });

  test("the Docker driver has its networks, endpoints and pools", async () => {
    expect(dockerRecords(await apiOf(n1).status())).toMatchObject(
      dockerRecords(frozen.nodes.n1["heddle/status"]),
    );
    const curl = ["curl", "-sS", "--unix-socket", join(n1.binDir, "heddle.sock"), "--data-binary", "@-"];
    const replies = frozen.dockerPools.map((PoolID) =>
      JSON.parse(
        n1.run([...curl, "http://plugin/IpamDriver.RequestAddress"], { input: JSON.stringify({ PoolID }) }),
      ),
    );
    expect(replies.filter(({ Address }) => !Address)).toEqual([]);
    expect(replies).toContainEqual(expect.objectContaining({ Address: expect.stringMatching(/^10\.110\./) }));
  });

  test("the snapshot of the user data brings it back", async () => {
    const api = apiOf(n1);
    await api.send("PUT", "/v1/snapshot", emptySnapshot);
    expect(await api.kvGet("shop/colour")).toBeUndefined();
    await api.send("PUT", "/v1/snapshot", readFileSync(join(frozen.directory, "user.snap")));
    await expectResponses(api, backedUp(frozen, userPaths));
  });

  test("the complete backup fills an empty store", async () => {
    const store = `sqlite:${join(restored.dataDir, "store.sqlite")}`;
    const restore = heddleCommand(
      "snapshot",
      "restore",
      join(frozen.directory, "complete.snap"),
      "--store",
      store,
    );
    restored.run(restore, { env: restored.environment });
    await startServer(restored, { options });
    const responses = backedUp(frozen, userPaths, completePaths);
    // The servers copy the policies of Kubernetes from their cluster again.
    const policies = (responses["heddle/policies"] as Json)?.filter(({ origin }: Json) => !origin) ?? null;
    await expectResponses(apiOf(restored, "server.sock"), { ...responses, "heddle/policies": policies });
  });
});

test("a store that has moved to etcd has its records, with the indexes from before and after the move", async () => {
  const lab = new AgeingLab();
  const host = lab.addHost("n1", 1);
  const container = new Container(format3.containerId);
  onTestFinished(async () => {
    await host.dispose();
    await stopEtcd(join(host.dataDir, "etcd"), systemClock);
    await container.dispose();
    await lab.dispose();
  });
  setClocks(lab, [host], format3.frozenAtMs);
  copyFormat3(host.dataDir);
  await startServer(host, { role: "up", options: format3.options });
  await expectResponses(apiOf(host, "api.sock", format3.managementToken), format3.given);
});

/**
 * The load of the soak test. Each round changes something on one host and checks the result from another. Everything
 * gets a new name, so that an entry that is never removed shows as growth; their number stays the same.
 */
import assert from "node:assert/strict";
import type { ApiClient } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { tcpFlows } from "../lab/fast-path.ts";
import type { Host } from "../lab/host.ts";
import type { Member } from "../lab/test-cluster.ts";
import { apiOf, type SoakedCluster } from "./soaked-fabric.ts";

export interface Workload {
  readonly name: string;
  readonly intervalMs: number;
  /** Rejects if an answer is wrong. */
  round(number: number): Promise<void>;
}

const containersKept = 20;
const resetsPerRound = 30;
/** A light load has fewer rounds of keys with more keys in each, so that the histories still fill. */
const keysPerRound = { full: 10, light: 60 };
/** Factor by which a light load lengthens the intervals. */
const lightSlowdown = 20;
const queriesPerRound = 50;
const answerWaitMs = 10_000;

export async function openWorkloads(cluster: SoakedCluster, isLight: boolean): Promise<readonly Workload[]> {
  const all = [
    containers(cluster),
    await connections(cluster),
    registrations(cluster),
    await names(cluster),
    keys(cluster, isLight ? keysPerRound.light : keysPerRound.full),
    records(cluster),
  ];
  return isLight ? all.map((each) => ({ ...each, intervalMs: each.intervalMs * lightSlowdown })) : all;
}

function containers(cluster: SoakedCluster): Workload {
  const members: Member[] = [];
  return {
    name: "containers",
    intervalMs: 1500,
    async round(number) {
      const [host] = hostsOf(cluster, number);
      const added = await cluster.attach(host, `app=app-${number}`);
      assert(!members.some(({ ipv4 }) => ipv4 === added.ipv4), `${added.ipv4} is used twice`);
      const ping = ["ping", "-c1", "-W1", added.ipv4];
      const { container } = members.at(-1) ?? added;
      members.push(added);
      await waitFor(ping.join(" "), async () => (await container.runAsync(ping)).status === 0, answerWaitMs);
      for (const oldest of members.splice(0, members.length - containersKept)) {
        await cluster.cni(oldest.host).del(oldest.container.attachment);
        await oldest.container.dispose();
      }
    },
  };
}

/** Long connections between two containers that stay, so that no sweep deletes their tracked flows. All end by a reset. */
async function connections(cluster: SoakedCluster): Promise<Workload> {
  const port = 9000;
  const [near, far] = hostsOf(cluster, cluster.hosts.length - 1);
  const { container: client } = await cluster.attach(near);
  const { container, host, ipv4 } = await cluster.attach(far);
  const server = container.start([...tcpFlows, "serve", `${port}`]);
  await cluster.registered(host, {
    Name: "echo",
    Address: ipv4,
    Port: port,
    Meta: { "heddle-virtual": "true" },
  });
  const serviceAddress = await waitFor("the address", () => cluster.dig(host, "echo.virtual.consul")[0]);
  const reset = (address: string, count: number) =>
    client.runAsync([...tcpFlows, "reset", address, `${port}`, `${count}`]);
  await waitFor(
    "the service",
    async () => server.stdout !== "" && (await reset(serviceAddress, 1)).status === 0,
  );
  return {
    name: "connections",
    intervalMs: 3000,
    async round(number) {
      const { status, stderr } = await reset(number % 2 === 0 ? ipv4 : serviceAddress, resetsPerRound);
      assert.equal(status, 0, stderr);
    },
  };
}

function registrations(cluster: SoakedCluster): Workload {
  return {
    name: "registrations",
    intervalMs: 1000,
    async round(number) {
      const [host, other] = hostsOf(cluster, number);
      const ID = `web-${number}`;
      const Name = `web${number}`;
      const Address = `192.0.2.${1 + (number % 250)}`;
      const resolvesTo = (answer: string) =>
        waitFor(
          `${Name} to be "${answer}" on ${other.name}`,
          async () => (await dig(other, [Name])).join() === answer,
          answerWaitMs,
        );
      const api = apiOf(host);
      await api.send(
        "PUT",
        "/v1/agent/service/register",
        JSON.stringify({ ID, Name, Address, Tags: [ID], Check: { TTL: "60s" } }),
      );
      await api.send("PUT", `/v1/agent/check/pass/service:${ID}`);
      await resolvesTo(Address);
      await api.send("PUT", `/v1/agent/service/deregister/${ID}`);
      await resolvesTo("");
    },
  };
}

async function names(cluster: SoakedCluster): Promise<Workload> {
  const Address = "198.51.100.1";
  await cluster.registered(hostsOf(cluster, 0)[0], { Name: "steady", Address });
  await cluster.resolves("steady.service.consul", [Address]);
  const questions = Array.from({ length: queriesPerRound }, () => "steady");
  return {
    name: "dns",
    intervalMs: 500,
    async round(number) {
      const [host] = hostsOf(cluster, number);
      assert.deepEqual(
        await dig(host, [...questions, `absent${number}`]),
        questions.map(() => Address),
      );
    },
  };
}

/** Writes enough to fill the server's histories of changes and deletions in about six minutes. */
function keys(cluster: SoakedCluster, count: number): Workload {
  return {
    name: "keys",
    intervalMs: 200,
    async round(number) {
      const [host, other] = hostsOf(cluster, number);
      const writer = apiOf(host);
      const reader = apiOf(other);
      const folder = `soak/${number}/`;
      const path = `/v1/kv/${folder}?recurse`;
      const Value = btoa(`${number}`.padEnd(200, "."));
      const writes = Array.from({ length: count }, (_, at) => ({
        KV: { Verb: "set", Key: folder + at, Value },
      }));
      const { status, headers } = await reader.exchange("GET", path);
      assert.equal(status, 404);
      const [polled] = await Promise.all([
        reader.find("GET", `${path}&index=${String(headers["x-consul-index"])}&wait=${answerWaitMs}ms`),
        writer.json("PUT", "/v1/txn", writes),
      ]);
      // A long poll may end without a change.
      const { body } = polled ?? (await reader.send("GET", path));
      const read = JSON.parse(body.toString()) as { Value: string }[];
      assert.deepEqual(
        read.map((entry) => entry.Value),
        writes.map(() => Value),
      );
      await writer.send("DELETE", path);
      assert.equal(await reader.find("GET", path), undefined);
    },
  };
}

/** Creates and deletes one of each other kind of record. */
function records(cluster: SoakedCluster): Workload {
  return {
    name: "records",
    intervalMs: 1000,
    async round(number) {
      const [writer, reader] = hostsOf(cluster, number).map(apiOf) as [ApiClient, ApiClient];
      const Name = `soak-${number}`;
      const create = async (method: string, path: string, body: object) =>
        (await writer.json<{ ID: string }>(method, `/v1/${path}`, body)).ID;
      const session = await create("PUT", "session/create", { Name, TTL: "60s", Behavior: "delete" });
      assert.equal(await writer.json("PUT", `/v1/kv/locks/${Name}?acquire=${session}`), true);
      assert(await reader.find("GET", `/v1/kv/locks/${Name}`));
      await writer.send("PUT", `/v1/session/destroy/${session}`);
      await create("PUT", "catalog/register", {
        Node: Name,
        Address: "198.51.100.2",
        Service: { Service: Name },
      });
      const query = await create("POST", "query", { Name, Service: { Service: Name } });
      assert.match(
        (await writer.send("GET", `/v1/query/${Name}/execute`)).body.toString(),
        /198\.51\.100\.2/,
      );
      await writer.send("DELETE", `/v1/query/${query}`);
      await create("PUT", "catalog/deregister", { Node: Name });
      const kind = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
      const spec = { podSelector: { matchLabels: { app: Name } } };
      const policy = { ...kind, metadata: { name: Name, namespace: "demo" }, spec };
      await writer.send("POST", "/v1/heddle/policies", JSON.stringify([policy]));
      await writer.send("DELETE", `/v1/heddle/policies/demo/${Name}`);
      if (!cluster.fabric.adminToken) return;
      const ID = await create("PUT", "acl/policy", { Name, Rules: `key "${Name}" { policy = "read" }` });
      const { AccessorID } = await writer.json<{ AccessorID: string }>("PUT", "/v1/acl/token", {
        Policies: [{ ID }],
      });
      await writer.send("DELETE", `/v1/acl/token/${AccessorID}`);
      await writer.send("DELETE", `/v1/acl/policy/${ID}`);
    },
  };
}

function hostsOf({ hosts }: SoakedCluster, round: number): readonly [acting: Host, other: Host] {
  return [hosts[round % hosts.length] as Host, hosts[(round + 1) % hosts.length] as Host];
}

async function dig(host: Host, services: readonly string[]): Promise<string[]> {
  const questions = services.map((name) => `${name}.service.consul`);
  const { status, stdout } = await host.runAsync([
    "dig",
    "+short",
    "+tries=1",
    "@127.0.0.1",
    "-p",
    "8600",
    ...questions,
  ]);
  assert.equal(status, 0, stdout);
  return stdout.split("\n").filter((line) => line !== "");
}

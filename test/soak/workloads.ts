/**
 * The load of the soak test. Each round changes something on one host and checks the result from the other. Containers,
 * instances and keys get new names, so that an entry that is never removed shows as growth; their number stays the same.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { ApiClient } from "../../api/index.ts";
import { apiSockets } from "../../daemon/index.ts";
import { waitFor } from "../lab/command.ts";
import { tcpFlows } from "../lab/fast-path.ts";
import type { Host } from "../lab/host.ts";
import type { Member, TestCluster } from "../lab/test-cluster.ts";

export interface Workload {
  readonly name: string;
  readonly intervalMs: number;
  /** Rejects if an answer is wrong. */
  round(number: number): Promise<void>;
}

const containersKept = 20;
const resetsPerRound = 30;
const serviceNames = 15;
const keysPerRound = 10;
const queriesPerRound = 50;
const answerWaitMs = 10_000;

export async function openWorkloads(cluster: TestCluster): Promise<readonly Workload[]> {
  return [
    containers(cluster),
    await connections(cluster),
    registrations(cluster),
    await names(cluster),
    keys(cluster),
  ];
}

function containers(cluster: TestCluster): Workload {
  const members: Member[] = [];
  return {
    name: "containers",
    intervalMs: 1500,
    async round(number) {
      const [host] = hostsOf(cluster, number);
      const added = await cluster.attach(host);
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
async function connections(cluster: TestCluster): Promise<Workload> {
  const port = 9000;
  const { container: client } = await cluster.attach(cluster.host("h1"));
  const { container, host, ipv4 } = await cluster.attach(cluster.host("h2"));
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

function registrations(cluster: TestCluster): Workload {
  return {
    name: "registrations",
    intervalMs: 1000,
    async round(number) {
      const [host, other] = hostsOf(cluster, number);
      const ID = `web-${number}`;
      const Name = `web${number % serviceNames}`;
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
        JSON.stringify({ ID, Name, Address, Check: { TTL: "60s" } }),
      );
      await api.send("PUT", `/v1/agent/check/pass/service:${ID}`);
      await resolvesTo(Address);
      await api.send("PUT", `/v1/agent/service/deregister/${ID}`);
      await resolvesTo("");
    },
  };
}

async function names(cluster: TestCluster): Promise<Workload> {
  const Address = "198.51.100.1";
  await cluster.registered(cluster.host("h1"), { Name: "steady", Address });
  await cluster.resolves("steady.service.consul", [Address]);
  const questions = Array.from({ length: queriesPerRound }, () => "steady");
  return {
    name: "dns",
    intervalMs: 500,
    async round(number) {
      const [host] = hostsOf(cluster, number);
      assert.deepEqual(
        await dig(host, [...questions, "absent"]),
        questions.map(() => Address),
      );
    },
  };
}

/** Writes enough to fill the server's histories of changes and deletions in about six minutes. */
function keys(cluster: TestCluster): Workload {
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
      const writes = Array.from({ length: keysPerRound }, (_, at) => ({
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

function hostsOf(cluster: TestCluster, round: number): readonly [acting: Host, other: Host] {
  const first = cluster.host("h1");
  const second = cluster.host("h2");
  return round % 2 === 0 ? [first, second] : [second, first];
}

export function apiOf(host: Host): ApiClient {
  return new ApiClient({ kind: "unix", path: join(host.runDir, apiSockets.agent) });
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

/**
 * The cost of an idle node with containers, each with a service and an HTTP check. Consul connects no containers, so its agent
 * gets the same services, and checks a web server on its own host.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiClient } from "../../../api/index.ts";
import { CniRuntime } from "../../lab/cni-runtime.ts";
import { waitFor } from "../../lab/command.ts";
import type { Host } from "../../lab/host.ts";
import { type BenchRow, benchRow } from "../result.ts";
import type { BenchFabric } from "./fabric.ts";
import { beginUsage, idleSeconds, settleSeconds } from "./idle.ts";

const containers = 50;
const port = 8080;

/** Measures the node beside the fabric's other agent, which has no containers. Heddle's fabric is the first. */
export async function measureContainers(fabrics: readonly BenchFabric[]): Promise<BenchRow[]> {
  for (const fabric of fabrics) await populate(fabric);
  await sleep(settleSeconds * 1000);
  const ends = ["full", "empty"].map((node, at) => ({
    node,
    ofFabrics: fabrics.map(({ pids }) =>
      beginUsage({ agents: pids.agents.slice(at, at + 1), servers: [], etcd: [] }),
    ),
  }));
  await sleep(idleSeconds * 1000);
  return ends.flatMap(({ node, ofFabrics }) => {
    const [ours = {}, theirs] = ofFabrics.map((end) => end());
    return ["cpu_ms_per_s", "wake_ups_per_s", "private_mib"].map((metric) =>
      benchRow({
        metric: `${node}_node_${metric}`,
        heddle: [ours[metric] ?? Number.NaN],
        peers: theirs ? { consul: [theirs[metric] ?? Number.NaN] } : {},
      }),
    );
  });
}

async function populate({ name, agents: [host], sockets: [path], token }: BenchFabric): Promise<void> {
  writeFileSync(join(host.binDir, "index.html"), "ok");
  const addresses = name === "heddle" ? await attach(host) : serveOnHost(host);
  const api = new ApiClient({ kind: "unix", path }, { token });
  for (const [at, address] of addresses.entries()) {
    const service = {
      ID: `app-${at}`,
      Name: "app",
      Address: address,
      Port: port,
      Check: { HTTP: `http://${address}:${port}/`, Interval: "10s" },
    };
    await api.send("PUT", "/v1/agent/service/register", JSON.stringify(service));
  }
  const passing = () => api.json<readonly unknown[]>("GET", "/v1/health/service/app?passing");
  await waitFor("passing checks", async () => (await passing()).length === containers || undefined, 60_000);
}

async function attach(host: Host): Promise<string[]> {
  const { binDir, confDir, enter } = host;
  host.run(host.heddle("cni", "install", "--bin-dir", binDir, "--conf-dir", confDir));
  const runtime = new CniRuntime({ binDirs: [binDir], conf: confDir, enter });
  const addresses: string[] = [];
  for (let at = 0; at < containers; at++) {
    const container = host.addContainer(`c${at}`);
    const { ips = [] } = await runtime.add(container.attachment);
    container.serveHttp(port, binDir);
    addresses.push(ips[0]?.address.split("/")[0] ?? "");
  }
  return addresses;
}

function serveOnHost(host: Host): string[] {
  host.start(["busybox", "httpd", "-f", "-p", `${port}`, "-h", host.binDir]);
  return Array.from({ length: containers }, (_, at) => `127.0.0.${at + 1}`);
}

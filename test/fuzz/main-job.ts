/** The ending of every fuzzer: the processes that took the input still do Heddle's main job. */
import assert from "node:assert/strict";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { askApi } from "../lab/local-api.ts";
import { ipv4Of, type TestCluster } from "../lab/test-cluster.ts";

/** A node joins, a container gets an address, its name resolves and a key is written, on the new node and on `h1`. */
export async function assertMainJob(cluster: TestCluster, node = "joined"): Promise<void> {
  const { fabric, lab } = cluster;
  const first = cluster.host("h1");
  const joined = lab.addHost(node, 2);
  joined.token = first.token;
  // The fabric's own token may name an authority that was replaced since.
  const { token } = askApi<{ readonly token: string }>(first, "tokens", { prefer: "server", body: {} });
  await fabric.startAgent(joined, "--no-docker", "--join-token", token);
  await cluster.connected([joined]);
  const folders = ["--bin-dir", joined.binDir, "--conf-dir", joined.confDir];
  fabric.ask(joined, "cni", "install", "--network", "demo", ...folders);
  for (const [host, other] of [
    [joined, first],
    [first, joined],
  ] as const) {
    const runtime = new CniRuntime({ binDirs: [host.binDir], conf: host.confDir, enter: host.enter });
    const Address = ipv4Of(await runtime.add(cluster.container(host).attachment));
    const Name = `job-${node}-${host.name}`;
    await cluster.registered(host, { Name, Address });
    await cluster.resolves(`${Name}.service.consul`, [Address], [host, other]);
    assert.equal((await cluster.http(host, "PUT", `/v1/kv/${Name}`, Address)).body.trim(), "true");
    assert.equal((await cluster.http(other, "GET", `/v1/kv/${Name}?raw`)).body, Address);
  }
}

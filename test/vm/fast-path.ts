/** Runs in the virtual machine: two nodes with `--fast-path`. A kernel without tcx must keep the normal path and say so. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, writeFileSync } from "node:fs";
import { release, tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../kernel/bpf/commands.ts";
import { fixedCopy } from "../../kernel/libc/bpf.ts";
import { closeDescriptor } from "../../kernel/libc/libc.ts";
import { waitFor } from "../lab/command.ts";
import { countUncached, kernelHasTcx as hasTcx, tcpFlows, trackedConnections } from "../lab/fast-path.ts";
import { assertSurvivesStrayResets } from "../lab/stray-resets.ts";
import { addressesOf, difference, TestCluster } from "../lab/test-cluster.ts";

const ports = { download: 8080, reset: 9000, idle: 9001 } as const;
/** BPF_PROG_TYPE_LWT_IN; BPF_PROG_TYPE_NETFILTER with BPF_NETFILTER */
const stackPrograms = [
  { purpose: "routes", type: 10, attachType: 0 },
  { purpose: "netfilter", type: 32, attachType: 45 },
] as const;
/** `r0 = 0; exit` */
const returnsZero = "b7000000000000009500000000000000";
const passed = (title: string) => process.stdout.write(`ok on Linux ${release()}: ${title}\n`);

const cluster = await TestCluster.open({
  hosts: { h1: 1, h2: 2 },
  agent: () => ["--no-docker", "--fast-path"],
});
const client = await cluster.attach(cluster.host("h1"));
const server = await cluster.attach(cluster.host("h2"));
const addresses = addressesOf(server.result);
for (const address of addresses)
  await waitFor("a ping", () => client.container.run(["ping", "-c1", "-W1", address]));

const { state, summary = "" } = cluster.fabric.component(client.host, "fast path") ?? {};
assert.equal(state, "ok", summary);
assert.match(summary, hasTcx ? /^active/ : /^not active.*Linux 6\.6/);
passed(`the status says "${summary}"`);

const folder = mkdtempSync(join(tmpdir(), "download-"));
writeFileSync(join(folder, "file"), randomBytes(6_000_000));
server.container.serveHttp(ports.download, folder);
await waitFor("the server", () => server.container.run(["ss", "-Hltn"]).includes(`:${ports.download}`));
for (const address of addresses) {
  const url = `http://${address.includes(":") ? `[${address}]` : address}:${ports.download}/file`;
  client.container.run(["sh", "-c", 'curl -sS "$0" | cmp - "$1"', url, join(folder, "file")]);
}
passed("a download through VXLAN is intact in both families");

const echo = server.container.start([...tcpFlows, "serve", `${ports.reset}`]);
await waitFor("the server", () => echo.stdout !== "");
const uncached = countUncached(cluster.hosts, ports.reset);
for (const address of addresses) client.container.run([...tcpFlows, "reset", address, `${ports.reset}`, "3"]);
// Six connections, two hosts, and 512 packets each.
assert.equal(uncached() < (6 * 2 * 512) / 2, hasTcx, `${uncached()} packets took the normal path`);
passed(`most packets of long connections take the ${hasTcx ? "fast" : "normal"} path`);
if (hasTcx) {
  const tracked = cluster.hosts.flatMap((host) => trackedConnections(host, ports.reset));
  assert.deepEqual(new Set(tracked.map((connection) => connection.state)), new Set(["CLOSE"]));
  passed("connections that end by a reset are closed in conntrack");

  const idle = server.container.start([...tcpFlows, "serve", `${ports.idle}`]);
  await waitFor("the server", () => idle.stdout !== "");
  const service = { Name: "db", Address: server.ipv4, Port: ports.idle, Meta: { "heddle-virtual": "true" } };
  await cluster.registered(server.host, service);
  await assertSurvivesStrayResets(
    client,
    server,
    await cluster.serviceAddress(client.host, "db"),
    ports.idle,
  );
  passed("an idle connection to a service address keeps its translation after stray resets");

  const ends = `src ${client.host.address} dst ${server.host.address}`;
  const template = `${ends} proto esp reqid 1 mode tunnel`;
  const keys = `enc 'cbc(aes)' 0x${"11".repeat(16)} auth 'hmac(sha256)' 0x${"22".repeat(16)}`;
  for (const [{ host }, direction] of [
    [client, "out"],
    [server, "in"],
  ] as const) {
    host.run(["sh", "-ec", `ip xfrm state add ${ends} proto esp spi 7 reqid 1 mode tunnel ${keys}`]);
    host.run([
      "sh",
      "-ec",
      `ip xfrm policy add ${ends} proto udp dport 4789 dir ${direction} tmpl ${template}`,
    ]);
  }
  const { router } = cluster.lab;
  const inClear = `ip saddr ${client.host.address} udp dport 4789 counter`;
  router.run(["nft", `table ip clear { chain seen { type filter hook forward priority 0; ${inClear}; }; }`]);
  const decrypted = countUncached([server.host], ports.idle);
  client.container.run([...tcpFlows, "reset", server.ipv4, `${ports.idle}`, "1"]);
  assert.ok(decrypted() >= 512, `only ${decrypted()} packets took the normal path`);
  // Earlier steps last for a second. The client has sent 256 segments.
  const clear = Number(/packets (\d+)/.exec(router.run(["nft", "list table ip clear"]))?.[1]);
  assert.ok(clear < 128, `${clear} packets left without encryption`);
  router.run(["nft", "delete table ip clear"]);
  server.host.run(["nft", `delete table inet uncached${ports.idle}`]);
  for (const host of cluster.hosts) host.run(["sh", "-ec", "ip xfrm policy flush; ip xfrm state flush"]);
  passed("VXLAN that IPsec encrypts or has decrypted is not cached");

  // Such a program counts for the whole machine, so no test of the suite may load one.
  const row = () => cluster.fabric.component(client.host, "fast path")?.summary ?? "";
  for (const { purpose, type, attachType } of stackPrograms) {
    const program = run(`load a program for ${purpose}`, "loadProgram", {
      type,
      instructions: 2,
      code: fixedCopy(Buffer.from(returnsZero, "hex")),
      licence: fixedCopy(Buffer.from("Apache-2.0\0")),
      logLevel: 0,
      logBytes: 0,
      log: 0n,
      kernelVersion: 0,
      flags: 0,
      name: "",
      link: 0,
      attachType,
    });
    await waitFor("the cache to step aside", () => /^not active.*the BPF program/.test(row()));
    closeDescriptor(program);
    await waitFor("the cache to return", () => row().startsWith("active"));
    passed(`the cache steps aside while the machine has a BPF program for ${purpose}`);
  }
}

const { host, container } = server;
host.run(["nft", `delete table inet uncached${ports.reset}`]);
await cluster.cni(host).del(container.attachment);
await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
assert.deepEqual(difference(cluster.before.get(host) ?? [], host.snapshot()), []);
passed("a purge leaves the host as it was");
await cluster.dispose();

/**
 * The production fabric goes from the previous release to this one and back, one machine after the other, under traffic. Its
 * servers keep the etcd of Debian.
 */
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { ApiClient, type Flows } from "../../api/index.ts";
import { version } from "../../daemon/index.ts";
import { Keys, Tally } from "../chaos/lab/keys.ts";
import { keyVerdicts } from "../chaos/lab/verdicts.ts";
import { reaches } from "../e2e/conditions.ts";
import { seeded } from "../fuzz/mutate.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";
import { useDebiansEtcd } from "../lab/packaged-etcd.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { openProduction } from "../lab/production-fabric.ts";
import { previous, programOf } from "../lab/releases.ts";

test("an upgrade and its rollback lose no packet and no write, and leave etcd running", async () => {
  useDebiansEtcd();
  const cluster = await openProduction({ program: programOf(previous) });
  const { fabric, hosts } = cluster;
  onTestFinished(() => cluster.dispose());
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  const n1 = cluster.host("n1");
  const client = await cluster.attach(n1);
  const target = await cluster.attach(cluster.host("s2"));
  await reaches(client, target);
  const stream = new PingStream("the client", client.container, target.ipv4);
  const members = fabric.servers.map((host) => fabric.etcdPid(host));
  const written: string[] = [];
  const keys = new Keys(new Tally(), 6);
  const poll = { interval: 250 };
  const apiOf = (host: Host) =>
    new ApiClient({ kind: "unix", path: join(host.runDir, "api.sock") }, { token: fabric.adminToken });

  async function install(host: Host, program: string, release: string): Promise<void> {
    const down = await host.runAsync(host.heddle("down", "--data-dir", host.dataDir));
    expect(down.status, down.stderr).toBe(0);
    fabric.programs.set(host, program);
    await cluster.startAgent(host);
    await cluster.connected();
    await fabric.whole();
    expect(askApi(host, "status")).toMatchObject({ version: release });
    if (release === version) {
      await expect.poll(() => askApi<Flows>(host, "flows").unobserved, poll).toEqual([]);
      expect(componentsOf(host).map(({ name }) => name)).not.toContain("settings");
    }
    const key = `steps/${written.length}`;
    await expect
      .poll(() => cluster.http(n1, "PUT", `/v1/kv/${key}`, "1"), poll)
      .toMatchObject({ body: "true" });
    written.push(key);
    expect(JSON.parse((await cluster.http(host, "GET", "/v1/kv/steps/?keys")).body)).toEqual(written);
    await stream.flows();
    expect(stream.lost, `${host.name} to ${release}`).toBe(0);
    // Servers of both releases read and write the same keys.
    await Promise.all(
      hosts.map((each, at) => keys.client(apiOf(each), seeded(written.length * 10 + at), 10)),
    );
  }

  for (const host of hosts) await install(host, heddleCommand().join(), version);
  for (const host of hosts.toReversed()) await install(host, programOf(previous), previous.version);
  expect(fabric.servers.map((host) => fabric.etcdPid(host))).toEqual(members);
  expect((await keyVerdicts(keys, apiOf(n1))).flatMap(({ against }) => against)).toEqual([]);
  expect(keys.groups.size).toBeGreaterThan(0);
  await reaches(await cluster.attach(cluster.host("s3")), client);
  for (const flags of [[], ["--fabric"]]) {
    const status = () => cluster.host("s2").tryRun(cluster.host("s2").heddle("status", ...flags)).stdout;
    await expect.poll(status, poll).toMatch(/etcd 3\.4\.\d+ on s1, s2, s3 can end TTLs early/);
  }
});

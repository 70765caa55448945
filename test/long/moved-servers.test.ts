/** A fabric of release 0.7.0 in one private network gets a server at another provider. */
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { sites } from "../lab/distant-lab.ts";
import { DistantServers, publicly } from "../lab/distant-servers.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";
import { earlierRelease, programOf } from "../lab/releases.ts";

/** The last release whose members of etcd have only private addresses. */
const privateOnly = earlierRelease("0.7.0");

let others: DistantServers;
let cluster: ProductionCluster;
let [s1, s2, s3, s4] = [] as unknown as [Host, Host, Host, Host];

beforeAll(async () => {
  others = new DistantServers();
  const hosts = { s1: sites.twin, s2: sites.twin, s3: sites.twin };
  cluster = await openProduction({ lab: others.lab, hosts, program: programOf(privateOnly) });
  [s1, s2, s3] = cluster.hosts as [Host, Host, Host];
  s4 = others.lab.addHost("s4", sites.cloud);
}, 300_000);
afterAll(async () => {
  await cluster?.fabric.dispose();
  await others?.dispose();
});
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs() + others.logs())));

const slowly = { timeout: 90_000, interval: 500 };
const move = (host: Host) => host.runAsync(host.heddle("server", "move"), { timeoutMs: 200_000 });
const votersAt = (address: "address" | "publicAddress", ...hosts: Host[]) =>
  hosts.map((host) => `${host.name} voter ${host[address]}`);

async function upgrade(host: Host): Promise<void> {
  await cluster.fabric.agent(host).stop();
  cluster.fabric.programs.set(host, heddleCommand().join());
  await cluster.startAgent(host);
  await cluster.fabric.whole();
}

test("an upgrade moves no member, and no member moves beside release 0.7.0", async () => {
  const members = [s1, s2, s3].map((host) => cluster.fabric.etcdPid(host));
  expect(await others.refusal(s4, ...others.through(s2), "--public-address", "203.0.113.10")).toMatch(
    /upgrade all servers/,
  );
  await upgrade(s1);
  await upgrade(s2);
  expect((await move(s1)).stderr).toMatch(/s3 has not tested this server's address; .*upgrade it/);
  await upgrade(s3);
  expect(others.members(s1)).toEqual(votersAt("address", s1, s2, s3));
  expect([s1, s2, s3].map((host) => cluster.fabric.etcdPid(host))).toEqual(members);
  expect(s1.run(["nft", "list", "tables"])).not.toContain("heddle_etcd");
}, 400_000);

test("a refused join names the move, which keeps the quorum and survives a kill", async () => {
  const joining = [...others.through(s1), ...publicly(s4)];
  expect(await others.refusal(s4, ...joining)).toContain("run `heddle server move` on s1, s2, s3");

  // The kill follows the decision, which the filter shows.
  const interrupted = move(s1);
  await waitFor("the decision", () => s1.run(["nft", "list", "ruleset"]).includes("chain servers"), 60_000);
  await cluster.fabric.kill(s1);
  await interrupted;
  await cluster.startAgent(s1);
  await expect
    .poll(() => others.members(s2), slowly)
    .toEqual([...votersAt("publicAddress", s1), ...votersAt("address", s2, s3)]);

  const moving = Promise.all([s1, s2, s3].map(move));
  let isMoving = true;
  void moving.finally(() => {
    isMoving = false;
  });
  while (isMoving) {
    const running = [s1, s2, s3].filter((host) => cluster.fabric.etcdPid(host) !== undefined);
    expect(running.length).toBeGreaterThanOrEqual(2);
    await waitFor("a write", async () => (await cluster.http(s1, "PUT", "/v1/kv/a", "1")).status === 200);
  }
  for (const { status, stderr } of await moving) expect(status, stderr).toBe(0);
  expect(others.members(s1)).toEqual(votersAt("publicAddress", s1, s2, s3));

  await others.start(s4, ...joining);
  await expect.poll(() => others.members(s4), slowly).toEqual(votersAt("publicAddress", s1, s2, s3, s4));
  const rollback = s1.tryRun(s1.heddle("down", "--rollback", privateOnly.version, "--data-dir", s1.dataDir));
  expect(rollback.stderr).toContain("etcd has public addresses");
}, 600_000);

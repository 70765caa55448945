/** A fabric in one private network gets a server at another provider. */
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { sites } from "../lab/distant-lab.ts";
import { DistantServers, publicly } from "../lab/distant-servers.ts";
import type { Host } from "../lab/host.ts";

let fabric: DistantServers;
let [s1, s2, s3, s4] = [] as unknown as [Host, Host, Host, Host];

beforeAll(async () => {
  fabric = new DistantServers();
  s1 = fabric.lab.addHost("s1", sites.twin);
  s2 = fabric.lab.addHost("s2", sites.twin);
  s3 = fabric.lab.addHost("s3", sites.twin);
  s4 = fabric.lab.addHost("s4", sites.cloud);
  await fabric.grow([s1, s2, s3]);
}, 300_000);
afterAll(() => fabric?.dispose());
beforeEach(() => onTestFailed(() => void process.stderr.write(fabric.logs())));

const slowly = { timeout: 90_000, interval: 500 };
const move = (host: Host) => host.runAsync(host.heddle("server", "move"), { timeoutMs: 200_000 });
const votersAt = (address: "address" | "publicAddress", ...hosts: Host[]) =>
  hosts.map((host) => `${host.name} voter ${host[address]}`);

test("a restart with a public address moves no member", async () => {
  const arePrivate = () =>
    expect.poll(() => fabric.members(s1), slowly).toEqual(votersAt("address", s1, s2, s3));
  await arePrivate();
  const members = [s1, s2, s3].map((host) => fabric.etcdPid(host));
  for (const host of [s1, s2, s3]) {
    await fabric.process(host).stop();
    await fabric.start(host, ...publicly(host));
    await arePrivate();
  }
  expect([s1, s2, s3].map((host) => fabric.etcdPid(host))).toEqual(members);
  expect(s1.run(["nft", "list", "tables"])).not.toContain("heddle_etcd");
}, 400_000);

test("a refused join names the move, which keeps the quorum and survives a kill", async () => {
  const joining = [...fabric.through(s1), ...publicly(s4)];
  expect(await fabric.refusal(s4, ...joining)).toContain("run `heddle server move` on s1, s2, s3");

  // The kill follows the decision, which the filter shows.
  const interrupted = move(s1);
  await waitFor("the decision", () => s1.run(["nft", "list", "ruleset"]).includes("chain servers"), 60_000);
  await fabric.kill(s1);
  await interrupted;
  await fabric.start(s1, ...publicly(s1));
  await expect
    .poll(() => fabric.members(s2), slowly)
    .toEqual([...votersAt("publicAddress", s1), ...votersAt("address", s2, s3)]);

  const moving = Promise.all([s1, s2, s3].map(move));
  let isMoving = true;
  void moving.finally(() => {
    isMoving = false;
  });
  while (isMoving) {
    const running = [s1, s2, s3].filter((host) => fabric.etcdPid(host) !== undefined);
    expect(running.length).toBeGreaterThanOrEqual(2);
    await waitFor("a write", async () => (await s1.runAsync(s1.heddle("kv", "put", "a", "1"))).status === 0);
  }
  for (const { status, stderr } of await moving) expect(status, stderr).toBe(0);
  expect(fabric.members(s1)).toEqual(votersAt("publicAddress", s1, s2, s3));

  await fabric.start(s4, ...joining);
  await expect.poll(() => fabric.members(s4), slowly).toEqual(votersAt("publicAddress", s1, s2, s3, s4));
}, 600_000);

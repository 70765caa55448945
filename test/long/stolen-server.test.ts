/** A server is lost with its disk. After `heddle ca reset`, the key on that disk opens no member of etcd. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { ServerList } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { GrownFabric } from "../lab/grown-fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi } from "../lab/local-api.ts";

const lab = new Lab();
const fabric = new GrownFabric();
const [s1, s2, s3, s4] = ["s1", "s2", "s3", "s4"].map((name) => lab.addHost(name, 1)) as [
  Host,
  Host,
  Host,
  Host,
];
afterAll(async () => {
  await fabric.dispose();
  await lab.dispose();
});

const heddle = (host: Host, ...args: string[]) =>
  host.runAsync([...fabric.machine(host), ...host.heddle(...args)], { timeoutMs: 180_000 });
const authorityOf = ({ dataDir }: Host) => readFileSync(join(dataDir, "etcd/ca.pem"), "utf8");
const whole = (host: Host) =>
  waitFor(`three voters on ${host.name}`, () => askApi<ServerList>(host, "servers").lossesSurvived === 1);

async function reset(host: Host): Promise<void> {
  const { status, stderr } = await heddle(host, "ca", "reset", "--force");
  expect(status, stderr).toBe(0);
}

/** Returns the ports of the member that answer a client with the files of this directory. */
function portsOpenTo(from: Host, directory: string, { address }: Host): number[] {
  const identity = ["--cert", join(directory, "member.pem"), "--key", join(directory, "member.key")];
  const curl = ["curl", "-skf", "-m", "5", ...identity];
  // The port for clients serves only gRPC. The request is one empty message.
  const grpc = ["--http2", "-H", "Content-Type: application/grpc", "--data-binary", "@-", "-o", "/dev/null"];
  const asks = {
    8504: [...grpc, `https://${address}:8504/etcdserverpb.Maintenance/Status`],
    8505: ["--http1.1", `https://${address}:8505/version`],
  };
  const isOpen = (port: 8504 | 8505) =>
    from.tryRun([...curl, ...asks[port]], { input: "\0".repeat(5) }).status === 0;
  return ([8504, 8505] as const).filter(isOpen);
}

/** The servers keep their processes, and each of them writes and reads. */
async function expectWorking(...servers: Host[]): Promise<void> {
  for (const host of servers) {
    await waitFor(
      `a write on ${host.name}`,
      async () => !(await heddle(host, "kv", "put", "by", host.name)).status,
    );
    for (const other of servers)
      await waitFor(
        "that write",
        async () => (await heddle(other, "kv", "get", "by")).stdout.trim() === host.name,
      );
    expect(fabric.process(host).running).toBe(true);
  }
}

test("the reset shuts a forgotten server out of etcd, and the others keep their data and their votes", {
  timeout: 600_000,
}, async () => {
  await fabric.grow([s1, s2, s3]);
  await whole(s1);
  await heddle(s1, "kv", "put", "kept", "from before");
  const first = authorityOf(s1);
  await fabric.kill(s3);
  const stolen = join(s3.dataDir, "../stolen");
  cpSync(join(s3.dataDir, "etcd"), stolen, { recursive: true });

  // The lost member must not get the next key.
  const refused = await heddle(s1, "ca", "reset", "--force");
  expect([refused.status, authorityOf(s1)]).toEqual([1, first]);
  expect(refused.stderr).toContain("`heddle server forget s3`");
  const forgotten = await heddle(s1, "server", "forget", "s3");
  expect(forgotten.stdout).toContain("`heddle ca reset --force`");
  expect(portsOpenTo(s3, stolen, s1)).toEqual([8504, 8505]);

  // At once, while the two voters have yet to become a voter and a learner.
  await reset(s1);
  await expectWorking(s1, s2);
  expect(authorityOf(s1)).not.toBe(first);
  for (const host of [s1, s2]) {
    expect(portsOpenTo(s3, stolen, host)).toEqual([]);
    expect(portsOpenTo(host, join(host.dataDir, "etcd"), s1)).toEqual([8504, 8505]);
  }

  // The lost machine returns, and does not take the others for lost.
  const returned = fabric.launch(s3);
  await waitFor("its verdict", () => /reset the CA without s3/.test(returned.stderr + returned.stdout));
  await fabric.kill(s3);

  // Three voters, from a server that has joined with the second authority.
  await fabric.join(s4, s1);
  await whole(s4);
  const second = authorityOf(s1);
  await reset(s4);
  await expectWorking(s1, s2, s4);
  await whole(s1);
  expect(new Set([s1, s2, s4].map(authorityOf))).toEqual(new Set([authorityOf(s4)]));
  expect(authorityOf(s4)).not.toBe(second);
  expect((await heddle(s2, "kv", "get", "kept")).stdout.trim()).toBe("from before");
});

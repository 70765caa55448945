/** Joins of servers with public addresses: each mistake is refused by its cause, and two servers may share a site. */
import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFailed,
  onTestFinished,
  test,
} from "vitest";
import { memberDirectory } from "../../daemon/index.ts";
import { createKey } from "../../daemon/server/replication/member/certificates.ts";
import { MemberDirectory } from "../../daemon/server/replication/member/member-directory.ts";
import { waitFor } from "../lab/command.ts";
import { sites } from "../lab/distant-lab.ts";
import { changePublicAddress, DistantServers, publicly } from "../lab/distant-servers.ts";
import { hasRecordedVoters } from "../lab/grown-fabric.ts";
import type { Host } from "../lab/host.ts";
import { componentOf, componentsOf } from "../lab/local-api.ts";

let fabric: DistantServers;
beforeEach(() => onTestFailed(() => void process.stderr.write(fabric.logs())));

function openFabric(): void {
  fabric = new DistantServers();
  onTestFinished(() => fabric.dispose());
}

const slowly = { timeout: 90_000, interval: 500 };
/** For a poll that starts a command. */
const rarely = { ...slowly, interval: 2000 };
const voters = (...hosts: Host[]) => hosts.map(({ name, publicAddress }) => `${name} voter ${publicAddress}`);
const hasEtcd = ({ dataDir }: Host) => existsSync(join(dataDir, "etcd"));

test("a wrong address or a closed port is refused before etcd changes, and the advice cures it", async () => {
  openFabric();
  const s1 = fabric.lab.addHost("s1", sites.cloud);
  const s2 = fabric.lab.addHost("s2", sites.twin);
  const s3 = fabric.lab.addHost("s3", sites.cloud);
  const restart = async (...options: string[]) => {
    await fabric.process(s1).stop();
    await fabric.start(s1, ...options);
  };
  await fabric.start(s1);
  const second = fabric.through(s1);
  expect(await fabric.refusal(s2, ...second, ...publicly(s2))).toMatch(
    /s1 has only the private address 172\.31\.0\.10.*set --public-address on s1/,
  );
  await restart("--public-address", "203.0.113.40");
  expect(await fabric.refusal(s2, ...second, ...publicly(s2))).toMatch(
    /the address 203\.0\.113\.40, which does not lead there .*correct its --public-address/,
  );
  await restart(...publicly(s1));
  for (const wrong of [[], ["--public-address", "203.0.113.99"]])
    expect(await fabric.refusal(s2, ...second, ...wrong)).toContain(`--public-address ${s2.publicAddress}`);
  let open = fabric.block(s2, 8505);
  expect(await fabric.refusal(s2, ...second, ...publicly(s2))).toContain(
    `s1 cannot reach this server at ${s2.publicAddress} on TCP port 8505`,
  );
  open();
  open = fabric.block(s1, 8504);
  expect(await fabric.refusal(s2, ...second, ...publicly(s2))).toContain(
    `this machine cannot reach s1 at ${s1.publicAddress} on TCP port 8504`,
  );
  open();
  expect([s1, s2].filter(hasEtcd)).toEqual([]);
  await fabric.start(s2, ...second, ...publicly(s2));

  // The third server shares a site with the first, and the second one does not admit it.
  const third = fabric.through(s1);
  open = fabric.block(s3, 8504, s2.publicAddress);
  expect(await fabric.refusal(s3, ...third, ...publicly(s3))).toContain(
    `s2 cannot reach this server at ${s3.publicAddress} on TCP port 8504`,
  );
  open();
  expect(fabric.members(s1)).toEqual([...voters(s1), `s2 learner ${s2.publicAddress}`]);
  await fabric.start(s3, ...third, ...publicly(s3));
  await expect.poll(() => fabric.members(s2), slowly).toEqual(voters(s1, s2, s3));
}, 400_000);

test("two servers at a site without hairpin join at once, and keep the quorum alone, also after a reboot", async () => {
  openFabric();
  const s1 = fabric.lab.addHost("s1", sites.cloud);
  const s2 = fabric.lab.addHost("s2", sites.twin);
  const s3 = fabric.lab.addHost("s3", sites.twin);
  await fabric.start(s1, ...publicly(s1));
  const joins = [s2, s3].map((host) => fabric.launch(host, ...fabric.through(s1), ...publicly(host)));
  await waitFor("both joins", () => joins.every(({ stdout, running }) => stdout !== "" || !running), 150_000);
  for (const host of [s1, s2, s3])
    await expect.poll(() => fabric.members(host), slowly).toEqual(voters(s1, s2, s3));

  for (const host of [s1, s2, s3]) await fabric.kill(host);
  for (const host of [s2, s3]) host.run(["nft", "flush", "ruleset"]);
  fabric.lab.resetCounters();
  await Promise.all([s2, s3].map((host) => fabric.start(host, ...publicly(host))));
  for (const host of [s2, s3]) await fabric.api(host).send("PUT", "/v1/kv/alone", host.name);
  expect(fabric.lab.sent(sites.twin).map(({ to }) => to)).toEqual([s1.publicAddress, s1.publicAddress]);

  // The survivor's filter must not keep the others from learning of a forced recovery.
  await fabric.kill(s3);
  const force = s2.heddle("recover", "quorum", "--force", "--gone", "s1", "s3", "--data-dir", s2.dataDir);
  const forced = await s2.runAsync(force, { timeoutMs: 150_000 });
  expect(forced.status, forced.stderr).toBe(0);
  for (const host of [s1, s3])
    expect(await fabric.refusal(host, ...publicly(host))).toContain(
      "s2 has recovered the quorum or reset the CA without",
    );
}, 400_000);

test("three servers at a site without hairpin all take a new authority", async () => {
  openFabric();
  const s1 = fabric.lab.addHost("s1", sites.twin);
  const others = ["s2", "s3"].map((name) => fabric.lab.addHost(name, sites.twin));
  await fabric.start(s1, ...publicly(s1));
  for (const host of others) await fabric.start(host, ...fabric.through(s1, s1.address), ...publicly(host));
  await expect.poll(() => fabric.members(s1), slowly).toEqual(voters(s1, ...others));
  const authorityOf = ({ dataDir }: Host) => new MemberDirectory(memberDirectory(dataDir)).read()?.authority;
  const before = authorityOf(s1);
  const reset = await s1.runAsync(s1.heddle("ca", "reset", "--force"), { timeoutMs: 200_000 });
  expect(reset.status, reset.stderr).toBe(0);
  expect(authorityOf(s1)).not.toEqual(before);
  await expect.poll(() => others.map(authorityOf), slowly).toEqual(others.map(() => authorityOf(s1)));
  await expect.poll(() => fabric.members(s1), slowly).toEqual(voters(s1, ...others));
}, 400_000);

test("a voter and its learner move, and a host with a private link beside its public one joins them", async () => {
  openFabric();
  const s1 = fabric.lab.addHost("s1", sites.cloud);
  const s2 = fabric.lab.addHost("s2", sites.cloud);
  const s3 = fabric.lab.addHost("s3", sites.hosting);
  const restart = async (host: Host, ...options: string[]) => {
    await fabric.process(host).stop();
    await fabric.start(host, ...options);
  };
  const move = async (host: Host) =>
    (await host.runAsync(host.heddle("server", "move"), { timeoutMs: 200_000 })).stderr;
  await fabric.start(s1, ...publicly(s1));
  await fabric.join(s2, s1);
  expect(fabric.members(s1)).toEqual([`s1 voter ${s1.address}`, `s2 learner ${s2.address}`]);
  expect(await move(s2)).toContain("set --public-address, and restart Heddle");
  await restart(s2, "--public-address", "203.0.113.40");
  expect(await move(s2)).toMatch(/s1 cannot reach this server at 203\.0\.113\.40 .*correct --public-address/);
  await restart(s2, ...publicly(s2));
  expect([await move(s1), await move(s2)]).toEqual(["", ""]);
  expect(fabric.members(s2)).toEqual([...voters(s1), `s2 learner ${s2.publicAddress}`]);

  s3.run(["sh", "-ec", "ip link add lan up type veth; ip address add 10.5.0.1/24 dev lan"]);
  fabric.unprivileged.add(s3);
  await fabric.start(s3, ...fabric.through(s2), ...publicly(s3), "--grpc-advertise", "10.5.0.1");
  await expect.poll(() => fabric.members(s1), slowly).toEqual(voters(s1, s2, s3));
  await expect.poll(() => componentOf(s3, "etcd")?.summary, slowly).toContain("do that in the firewall");
}, 600_000);

test("servers without privileges at a site without hairpin join at their private addresses", async () => {
  openFabric();
  const s1 = fabric.lab.addHost("s1", sites.twin);
  const s2 = fabric.lab.addHost("s2", sites.twin);
  fabric.unprivileged.add(s1).add(s2);
  await fabric.start(s1, ...publicly(s1));
  await fabric.join(s2, s1, ...publicly(s2));
  expect(fabric.members(s1)).toEqual([`s1 voter ${s1.address}`, `s2 learner ${s2.address}`]);
}, 200_000);

describe("three servers at three providers, in one history", () => {
  let [s1, s2, s3] = [] as unknown as [Host, Host, Host];
  let all: Host[];
  const haveRecordedVoters = async () => {
    for (const host of all)
      await waitFor("three voters", () => hasRecordedVoters(componentsOf(host), 3), slowly.timeout);
  };

  beforeAll(async () => {
    fabric = new DistantServers();
    s1 = fabric.lab.addHost("s1", sites.hosting);
    s2 = fabric.lab.addHost("s2", sites.twin);
    s3 = fabric.lab.addHost("s3", sites.cloud);
    all = [s1, s2, s3];
    await fabric.start(s1, ...publicly(s1));
    for (const host of [s2, s3]) await fabric.start(host, ...fabric.through(s1), ...publicly(host));
  });
  afterAll(() => fabric.dispose());

  test("a server that cannot follow its public address names the obstacle, and each fix cures it", async () => {
    await haveRecordedVoters();
    let setting = publicly(s3);
    const supervise = () => fabric.process(s3).running || fabric.launch(s3, ...setting);
    const says = (text: string) =>
      expect
        .poll(() => {
          supervise();
          return Object.values(s3.tryRun(s3.heddle("server", "ls", "--data-dir", s3.dataDir))).join();
        }, rarely)
        .toContain(text);
    const isBack = async () => {
      for (const host of [s1, s3])
        await expect.poll(() => supervise() && fabric.members(host), slowly).toEqual(voters(...all));
    };
    const stopAndMove = async (address: string) => {
      await fabric.kill(s3);
      changePublicAddress(fabric.lab, s3, address);
    };

    await stopAndMove("203.0.113.40");
    // The others cannot check the claim of a server whose key they have not recorded.
    const member = new MemberDirectory(memberDirectory(s3.dataDir));
    const record = member.read();
    if (record) member.write({ ...record, key: createKey() });
    await says("run `heddle recover addresses 203.0.113.40` on another server");
    const recover = s1.heddle("recover", "addresses", "203.0.113.40", "--data-dir", s1.dataDir);
    expect(await s1.runAsync(recover, { timeoutMs: 200_000 })).toMatchObject({ status: 0 });
    await isBack();

    await stopAndMove("203.0.113.41");
    const open = fabric.block(s3, 8505);
    await says("does not reach TCP port 8505");
    open();
    await isBack();

    await fabric.process(s3).stop();
    setting = publicly(s3);
    await isBack();

    const gateway = fabric.lab.gatewayOf(s3);
    // A packet from outside would otherwise revive its connection with the old address, and the members would still answer.
    gateway.run(["sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_loose=0"]);
    const leaveAs = (address: string) => {
      const input = `delete element ip gateway outward { ${s3.address} }
      add element ip gateway outward { ${s3.address} : ${address} }\n`;
      gateway.run(["nft", "-f", "-"], { input });
      gateway.tryRun(["conntrack", "-D", "--orig-src", s3.address]);
    };
    leaveAs("203.0.113.42");
    await says("let its NAT translate both directions to one address");
    leaveAs("203.0.113.41");
    gateway.run(["sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_loose=1"]);
    await isBack();
  }, 600_000);

  test("two of three servers get new public addresses at once, no server joins again, and a copy takes no vote", async () => {
    await haveRecordedVoters();
    for (const host of [s3, s2]) await fabric.kill(host);
    changePublicAddress(fabric.lab, s3, "203.0.113.43");
    changePublicAddress(fabric.lab, s2, "203.0.113.100");
    // With that port, both would move by themselves.
    const open = fabric.block(s1, 8502);
    // A server without a quorum ends, and a service manager would start it again.
    const supervise = () => {
      for (const host of all) if (!fabric.process(host).running) fabric.launch(host, ...publicly(host));
    };
    const supervisor = setInterval(supervise, 500);
    try {
      await waitFor(
        "etcd to run",
        () => all.every((host) => fabric.etcdPid(host) !== undefined),
        slowly.timeout,
      );
      const tell = (host: Host) => {
        const others = all.flatMap((other) => (other === host ? [] : (other.publicAddress ?? [])));
        const command = host.heddle("recover", "addresses", ...others, "--data-dir", host.dataDir);
        return host.runAsync(command, { timeoutMs: 200_000 });
      };
      expect((await tell(s3)).stderr).toContain("run this command there, and then again here");
      for (const { status, stderr } of await Promise.all([s2, s1].map(tell))) expect(status, stderr).toBe(0);
      expect((await tell(s3)).stderr).toBe("");
      for (const host of all) await expect.poll(() => fabric.members(host), slowly).toEqual(voters(...all));
    } finally {
      clearInterval(supervisor);
    }
    open();

    // A copy with the same machine ids asks the others, as a server with a new address does.
    const copy = fabric.lab.addHost("copy", sites.hosting2);
    cpSync(s2.dataDir, copy.dataDir, { recursive: true });
    fabric.launch(copy, ...publicly(s2));
    const on = (...command: string[]) => copy.tryRun(copy.heddle(...command, "--data-dir", copy.dataDir));
    await expect
      .poll(() => Object.values(on("server", "ls")).join(), rarely)
      .toContain("recover machine --new");
    expect(on("recover", "machine", "--new")).toMatchObject({ status: 0 });
    expect(fabric.members(s1)).toEqual(voters(...all));
  }, 600_000);
});

/**
 * An operator undoes mistakes with the file of the backup unit, through an agent and with ACLs, and follows the status when
 * backups fail. Each test builds on the previous one. The restore itself also runs on etcd and Consul.
 */

import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { type FabricStatus, packSnapshot } from "../../api/index.ts";
import { encodeKv } from "../../registry/kv/kv-codec.ts";
import { backedUpFabric } from "../fixtures/backed-up-fabric.ts";
import { policy, rootToken } from "../fixtures/declared-fabric.ts";
import { run, tryRun, waitFor } from "../lab/command.ts";
import { consulApiServer } from "../lab/consul-api-server.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";
import { Fabric } from "../lab/fabric.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi } from "../lab/local-api.ts";
import { requireSandbox } from "../world.ts";

vi.setConfig({ testTimeout: 60_000 });

describe("with a server and an agent", () => {
  let lab: Lab;
  let fabric: Fabric;
  let server: Host;
  let node: Host;
  let disk: string;
  let backup: string;

  const tokenFile = () => join(server.dataDir, "admin.token");
  const startServer = () => fabric.startServer("--acl", "deny", "--acl-initial-token-file", tokenFile());
  const onNode = (token: string, ...args: readonly string[]) =>
    node.tryRun(node.heddle(...args), { env: { HEDDLE_TOKEN: token } });
  const save = (name: string, every: string) =>
    server.tryRun(server.heddle("snapshot", "save", "--all", "--every", every, join(disk, name)));
  /** `$heddle` is `heddle snapshot` on the server. */
  const shell = (line: string) =>
    server.tryRun(["bash", "-o", "pipefail", "-c", line], {
      env: { heddle: heddleCommand("snapshot").join(" "), HEDDLE_RUN_DIR: server.runDir },
    });
  const request = (method: string, path: string, body = "") =>
    node.run(["curl", "-sS", "-X", method, "-d", body, `127.0.0.1:8500/v1/${path}?token=${rootToken}`]);
  const status = () => askApi<FabricStatus>(server, "status/fabric");
  const problems = () => status().problems.filter(({ kind }) => kind === "backup");
  const until = <T>(read: () => T) => expect.poll(read, { timeout: 20_000, interval: 250 });

  beforeAll(async () => {
    requireSandbox();
    disk = mkdtempSync(join(tmpdir(), "heddle-backups-"));
    run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", disk]);
    backup = join(disk, "1.snapshot");
    lab = new Lab();
    server = lab.addHost("h1", 1);
    node = lab.addHost("h2", 1);
    fabric = new Fabric(server);
    writeFileSync(tokenFile(), rootToken);
    await startServer();
    await fabric.startAgent(node);
    await waitFor("a write", () => request("PUT", "kv/shop/color", "blue").trim() === "true");
    request("PUT", "kv/shop/size", "3");
    request("POST", "heddle/policies", JSON.stringify([policy("db", {}, { namespace: "default" })]));
  });
  afterAll(async () => {
    await lab?.dispose();
    tryRun(["umount", "-l", disk]);
    rmSync(disk, { recursive: true, force: true });
  });

  test("the refusal of a complete backup names the options that undo a mistake", () => {
    expect(status().backups).toEqual([]);
    expect(save("1.snapshot", "1h")).toMatchObject({ status: 0, stderr: "" });
    request("DELETE", "kv/shop/color");
    request("PUT", "kv/shop/new", "1");
    request("DELETE", "heddle/policies/default/db");
    const refused = onNode(rootToken, "snapshot", "restore", backup);
    expect(refused).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("--prefix PREFIX, --policy"),
    });
    const unmatched = onNode(rootToken, "snapshot", "restore", backup, "--key", "shop/colour");
    expect(unmatched).toMatchObject({ status: 4, stderr: expect.stringContaining("inspect FILE --list") });
    expect(node.run(heddleCommand("snapshot", "inspect", backup, "--list"))).toBe(
      "key     shop/color\nkey     shop/size\npolicy  default/db\n",
    );
  });

  test("a dry run shows the changes, and the restore makes them once the token has the right", () => {
    const restore = ["snapshot", "restore", backup, "--prefix", "shop/", "--policy", "db"];
    expect(onNode("", ...restore).stderr).toMatch(/lacks permission 'operator:write'.*set HEDDLE_TOKEN/s);
    expect(onNode(rootToken, ...restore, "--dry-run").stdout.split("\n")).toEqual([
      "create   policy default/db",
      "create   key shop/color",
      "leave    key shop/new (not in the backup)",
      "leave    key shop/size (equal to the backup)",
      expect.stringMatching(
        /^dry run of .*: would be 2 created, 0 changed, 2 left alone. Nothing was changed$/,
      ),
      "",
    ]);
    expect(request("GET", "kv/shop/color")).toBe("");
    expect(onNode(rootToken, ...restore).stdout).toContain("2 created, 0 changed, 2 left alone");
    expect(request("GET", "kv/shop/color")).toContain(btoa("blue"));
    expect(request("GET", "heddle/policies")).toContain('"db"');
  });

  test("a long upload without the right names that right, and an empty prefix prunes nothing", async () => {
    const large = join(node.dataDir, "large");
    const records = Array.from({ length: 16 }, (_, n) => ({
      key: `kv/large/${n}`,
      value: encodeKv({ value: randomBytes(256 * 1024), flags: 0n, lockIndex: 0 }),
    }));
    await writeFile(large, packSnapshot({ datacenter: "dc1", revision: 1, at: "" }, records));
    expect(onNode("", "snapshot", "restore", large, "--prefix", "large/").stderr).toContain("'key:write'");
    const pruned = onNode(rootToken, "snapshot", "restore", large, "--prefix", "", "--prune");
    expect(pruned).toMatchObject({ status: 2, stderr: expect.stringContaining("name a prefix") });
    expect(onNode(rootToken, "snapshot", "restore", large, "--prefix", "large/", "--prune").stdout).toContain(
      "16 created",
    );
    for (let n = 0; n < records.length; n++) request("DELETE", `kv/large/${n}`);
  });

  test("a damaged file is refused", () => {
    const damaged = join(node.dataDir, "damaged");
    writeFileSync(damaged, readFileSync(backup).subarray(0, -20));
    const { stderr } = onNode(rootToken, "snapshot", "restore", damaged, "--user-data", "--prune");
    expect(stderr).toContain("API_SNAPSHOT_DAMAGED");
  });

  test("a backup goes through pipes, also encrypted or compressed, but never to a terminal", () => {
    const sh = (line: string) => shell(`cd ${server.dataDir}; ${line}`);
    sh("age-keygen -o key; age-keygen -y key > recipient");
    expect(sh("$heddle save - | age -R recipient > all.age")).toMatchObject({
      status: 0,
      stderr: expect.stringMatching(/^saved to standard output: /),
    });
    expect(sh("$heddle save - --user-data | gzip > user.gz").status).toBe(0);
    expect(sh("$heddle restore all.age --user-data").stderr).toContain("pipe it through `age -d`");
    for (const restore of [
      "age -d -i key all.age | $heddle restore - --user-data",
      "$heddle restore - --yes < user.gz",
    ]) {
      request("DELETE", "kv/shop/color");
      expect(sh(restore).stdout).toMatch(/^restored (from )?standard input/m);
      expect(request("GET", "kv/shop/color")).toContain(btoa("blue"));
    }
    for (const line of ["save --all -", "restore -"])
      expect(sh(`script -qec "$heddle ${line}" /dev/null < /dev/null`).stdout).toMatch(
        /heddle: .* is a terminal/,
      );
  });

  test("a node that cannot save a complete backup saves less only on request", () => {
    const file = join(node.dataDir, "user.snap");
    expect(onNode(rootToken, "snapshot", "save", file).stderr).toMatch(
      /save a complete backup: only.*--user-data/,
    );
    expect(existsSync(file)).toBe(false);
    expect(onNode(rootToken, "snapshot", "save", file, "--user-data").status).toBe(0);
    expect(node.run(heddleCommand("snapshot", "inspect", file))).not.toContain("complete store");
  });

  test("the backup-command gets each regular backup, and its failure is a problem until it is corrected", async () => {
    const { dataDir } = server;
    const job = (command: string, every = "1h") => {
      writeFileSync(join(dataDir, "job.yaml"), `backup-command: ${command}\n`);
      return shell(`cd ${dataDir}; $heddle save --all --every ${every} --config job.yaml hourly.snapshot`);
    };
    const upload = (recipient: string) =>
      `age -R ${recipient} | rclone rcat "remote/$HEDDLE_BACKUP_NAME.age"`;
    expect(job("sleep 60 | sleep 60", "1s").stderr).toContain("did not end within 500 ms");
    expect(job(upload("missing")).status).toBe(1);
    await until(problems).toMatchObject([
      { code: "backup-command-failed", output: expect.stringMatching(/status 1 .*recipient file/) },
    ]);
    expect(status().backups).toMatchObject([{ state: "failed", file: join(dataDir, "hourly.snapshot") }]);
    expect(job(upload("recipient")).status).toBe(0);
    await until(problems).toEqual([]);
    const fetch = "rclone cat remote/hourly.snapshot.age | age -d -i key";
    expect(shell(`cd ${dataDir}; ${fetch} | $heddle inspect -`).stdout).toContain("complete store");
    expect(job("cat").stdout).toMatch(/^saved hourly.snapshot: .*\n$/);
    save("1.snapshot", "1h");
  });

  test("a backup onto a full disk is a problem, also after a restart, until the next one succeeds", async () => {
    await until(() => status().backups).toMatchObject([{ state: "ok", file: backup }]);
    const goodAtMs = status().backups?.[0]?.goodAtMs;
    tryRun(["dd", "if=/dev/zero", `of=${join(disk, "ballast")}`, "bs=1M", "count=2"]);
    expect(save("2.snapshot", "1h").status).toBe(1);
    expect(readdirSync(disk)).toEqual(["1.snapshot", "ballast"]);
    await fabric.server.killHard();
    await startServer();
    expect(status().backups).toMatchObject([{ state: "failed", file: backup, goodAtMs }]);
    const { stdout } = server.tryRun(server.heddle("status", "--fabric"));
    expect(stdout).toMatch(
      /^backup +the backup on \S+ has failed.*\n +output .*no space left on device; free space in/m,
    );
    expect(stdout).toMatch(/^backups +degraded +last good one (just now|\d+ s ago), on \S+: .*1\.snapshot$/m);
    rmSync(join(disk, "ballast"));
    expect(save("2.snapshot", "1h").status).toBe(0);
    await until(problems).toEqual([]);
    const socket = ["--unix-socket", join(server.runDir, "server.sock")];
    const metrics = server.run([
      "curl",
      "-sS",
      ...socket,
      "http://localhost/v1/agent/metrics?format=prometheus",
    ]);
    expect(Number(/^heddle_fabric_backup_age_seconds (.*)/m.exec(metrics)?.[1])).toBeLessThan(30);
  });

  test("backups that have stopped are a problem, until the operator runs the command that the status names", async () => {
    expect(save("3.snapshot", "100ms").status).toBe(0);
    await until(problems).toMatchObject([{ summary: expect.stringContaining("has reported no backup") }]);
    const [, command = ""] = /`heddle (snapshot [^`]*)`/.exec(problems()[0]?.fix ?? "") ?? [];
    expect(server.run(server.heddle(...command.split(" ")))).toContain("no longer expecting backups");
    await until(problems).toEqual([]);
  });
});

const engines = {
  async etcd() {
    const etcd = await EtcdCluster.start({ size: 1 });
    onTestFinished(() => etcd.dispose());
    return `etcd:${etcd.urls}`;
  },
  async consul() {
    const consul = await consulApiServer();
    onTestFinished(() => consul.dispose());
    return `consul:http://${consul.address}`;
  },
};

test.each(["etcd", "consul"] as const)("%s takes a restore of more than one transaction", async (engine) => {
  const fabric = await backedUpFabric({ store: await engines[engine]() });
  const names = Array.from({ length: 70 }, (_, n) => `p${n}`);
  await fabric.call(
    "POST",
    "/v1/heddle/policies",
    names.map((name) => policy(name)),
  );
  await Promise.all(names.map((name) => fabric.call("PUT", `/v1/kv/shop/${name}`, name.repeat(2000))));
  const larger = await fabric.save();
  expect(await fabric.restore("all&prune")).toHaveLength(140);
  expect([fabric.policyNames(), fabric.registry.kvKeys("shop/p")]).toEqual([["db", "web"], []]);
  expect(await fabric.restore("all", larger)).toHaveLength(140);
  expect(await fabric.restore("all&prune", larger)).toEqual([]);
  // The largest transaction of a client also fits beside the history. It changes 63 keys and creates one.
  const keys = ["new", ...names.slice(0, 63)].map((name) => `shop/${name}`);
  const { Results } = await fabric.call(
    "PUT",
    "/v1/txn",
    keys.map((Key) => ({ KV: { Verb: "set", Key } })),
  );
  const indexes = keys.map((key) => fabric.registry.kv(key));
  expect(Results).toMatchObject(
    indexes.map((entry) => ({ KV: { CreateIndex: entry?.createIndex, ModifyIndex: entry?.modifyIndex } })),
  );
});

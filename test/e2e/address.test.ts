/** A machine may change while containers run: its address, its uplink, its name. A clone of it is another node. */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { type Background, ready, run, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";
import { joined, reaches } from "./conditions.ts";

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let near: Member;
let far: Member;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  near = await cluster.attach(h1);
  far = await cluster.attach(h2);
});
afterAll(() => cluster?.dispose());

const partOf = (host: Host, name: string) => cluster.fabric.component(host, name);

/** Changes the host's address, as a DHCP client does on a new lease. */
function renumber(host: Host, from: string, to: string, gateway: string): void {
  host.run(["ip", "address", "del", `${from}/24`, "dev", "eth0"]);
  host.run(["ip", "address", "add", `${to}/24`, "dev", "eth0"]);
  host.run(["ip", "route", "replace", "default", "via", gateway]);
}

describe("a host whose address changes", () => {
  const next = "10.77.2.99";

  test("is reached at the new one within seconds, with its containers", async () => {
    await reaches(near, far);
    const startMs = performance.now();
    renumber(h2, h2.address, next, "10.77.2.1");
    await waitFor(
      "the tunnel of h1 to lead to the new address",
      () => h1.run(["bridge", "fdb", "show", "dev", "heddle0"]).includes(`dst ${next} `) || undefined,
    );
    await reaches(near, far);
    await reaches(far, near);
    console.info(`both ways again after ${Math.round(performance.now() - startMs)} ms`);
    expect(h2.run(["ip", "-d", "link", "show", "heddle0"])).toContain(`local ${next} `);
    expect(partOf(h2, "underlay")).toMatchObject({ state: "ok", summary: expect.stringContaining(next) });
  });

  test("reports that it has no address, and recovers with the old one", async () => {
    h2.run(["ip", "address", "del", `${next}/24`, "dev", "eth0"]);
    await waitFor("the loss to be reported", () => partOf(h2, "underlay")?.state === "degraded" || undefined);
    h2.run(["ip", "address", "add", `${h2.address}/24`, "dev", "eth0"]);
    h2.run(["ip", "route", "replace", "default", "via", "10.77.2.1"]);
    await reaches(near, far);
    expect(partOf(h2, "underlay")?.state).toBe("ok");
  });
});

/** Starts an agent with only the server's address configured. */
function startAgent(host: Host, options: readonly string[] = [], enter: readonly string[] = []): Background {
  const args = ["--server", `${h1.address}:8502`, "--data-dir", host.dataDir, "--json", ...options];
  return host.start([...enter, ...host.heddle("agent", ...args)]);
}

function newToken(): string {
  return (cluster.fabric.ask(h1, "token", "create") as { token: string }).token;
}

describe("a host with two uplinks", () => {
  const second = "10.77.3.99";
  const gateway = "10.77.3.1";

  test("is reached by the other one when its default route moves there", async () => {
    // Makes the segment.
    cluster.lab.addHost("neighbour", 3);
    const inCore = ["nsenter", `--net=${cluster.lab.path("core")}`, "ip", "link"];
    const netns = h2.netns.split("/").at(-1) ?? "";
    run([...inCore, "add", "p-second", "type", "veth", "peer", "name", "eth1", "netns", netns]);
    run([...inCore, "set", "p-second", "master", "s3", "up"]);
    h2.run(["ip", "address", "add", `${second}/24`, "dev", "eth1"]);
    h2.run(["ip", "link", "set", "eth1", "up"]);
    h2.run(["ip", "route", "add", "default", "via", gateway, "metric", "500"]);
    await reaches(near, far);
    expect(partOf(h2, "underlay")?.summary).toContain(h2.address);
    h2.run(["ip", "route", "del", "default", "via", "10.77.2.1"]);
    await waitFor(
      "the tunnel of h1 to lead there",
      () => h1.run(["bridge", "fdb", "show", "dev", "heddle0"]).includes(`dst ${second} `) || undefined,
    );
    await reaches(near, far);
    h2.run(["ip", "route", "add", "default", "via", "10.77.2.1"]);
    await waitFor("the way back", () => partOf(h2, "underlay")?.summary.includes(h2.address) || undefined);
    await reaches(near, far);
  });
});

describe("heddle up under another name", () => {
  test("is refused while a container is attached, and continues under the old name without one", async () => {
    const solo = cluster.lab.addHost("solo", 1);
    const up = (...options: readonly string[]) =>
      solo.start(solo.heddle("up", "--data-dir", solo.dataDir, "--json", ...options));
    await ready(up("--node", "old"));
    await joined(solo);
    solo.run(solo.heddle("cni", "install", "--bin-dir", solo.binDir, "--conf-dir", solo.confDir));
    const enter = ["nsenter", `--net=${solo.netns}`];
    const runtime = new CniRuntime({ binDirs: [solo.binDir], conf: solo.confDir, enter });
    const container = solo.addContainer("kept");
    const ip = ipv4Of(await runtime.add(container.attachment));
    solo.run(solo.heddle("down"));

    const refused = up("--node", "new");
    expect([await refused.ended, refused.stderr]).toEqual([1, expect.stringContaining("--node old")]);
    expect(container.run(["ip", "-o", "address", "show", "eth0"])).toContain(` ${ip}/`);
    await ready(up());
    expect((cluster.fabric.ask(solo, "status") as { node: string }).node).toBe("old");
    await waitFor(
      "the host to reach it",
      () => solo.tryRun(["ping", "-c1", "-W1", ip]).status === 0 || undefined,
    );
  });
});

describe("a host whose default route does not lead to the fabric", () => {
  test("joins with the address of the link that does", async () => {
    const host = cluster.lab.addHost("vagrant", 4);
    const address = cluster.lab.addUplink(host, "eth1", 1);
    await ready(startAgent(host, ["--node", "vagrant", "--join-token", newToken()]));
    await joined(host);
    expect(partOf(host, "underlay")?.summary).toBe(address);
  });
});

describe("a host that has no address yet", () => {
  test("starts, reports it, and joins when the DHCP lease arrives", async () => {
    const late = cluster.lab.addHost("late", 2);
    late.run(["ip", "address", "flush", "dev", "eth0"]);
    await ready(startAgent(late, ["--node", "late", "--join-token", newToken()]));
    expect(partOf(late, "underlay")).toMatchObject({ state: "degraded" });
    const startMs = performance.now();
    late.run(["ip", "address", "add", `${late.address}/24`, "dev", "eth0"]);
    late.run(["ip", "route", "add", "default", "via", "10.77.2.1"]);
    await waitFor("the node to join", () => partOf(late, "server")?.state === "ok" || undefined);
    console.info(`joined ${Math.round(performance.now() - startMs)} ms after the lease`);
    expect(partOf(late, "underlay")).toMatchObject({ state: "ok", summary: late.address });
    const nodes = cluster.fabric.ask(h1, "node", "ls") as readonly {
      readonly name: string;
      readonly address: string;
    }[];
    expect(nodes.find(({ name }) => name === "late")?.address).toBe(late.address);
  });
});

describe("a renamed host", () => {
  const start = (...options: readonly string[]) => startAgent(h2, options);

  test("is refused while its containers run, which keep their network", async () => {
    await cluster.fabric.agent(h2).stop();
    const refused = start("--node", "other");
    expect([await refused.ended, refused.stderr]).toEqual([
      1,
      expect.stringContaining("DAEMON_NODE_RENAMED"),
    ]);
    await reaches(near, far);
  });

  test("keeps the name of its node where none is given", async () => {
    const agent = start();
    await ready(agent);
    await joined(h2);
    const { node } = cluster.fabric.ask(h2, "status") as { node: string };
    expect(node).toBe("h2");
    await reaches(near, far);
  });
});

describe("a machine that was cloned", () => {
  const identityOf = (host: Host) =>
    JSON.parse(readFileSync(join(host.dataDir, "node.json"), "utf8")) as Record<
      "name" | "id" | "vtepMac",
      string
    >;

  /** Returns a machine with the disk of h2, and the command prefix that gives it a name and another id. */
  function cloneOfH2(name: string, hostName: string) {
    const clone = cluster.lab.addHost(name, 1);
    cpSync(h2.dataDir, clone.dataDir, { recursive: true });
    const machineId = join(clone.dataDir, "../machine-id");
    writeFileSync(machineId, "0123456789abcdef0123456789abcdef\n");
    const booted = `hostname ${hostName} && mount --bind ${machineId} /etc/machine-id && exec "$@"`;
    return { clone, enter: ["unshare", "--mount", "--uts", "sh", "-c", booted, "sh"] };
  }

  test("serves nothing with the original's name until the operator makes it a new machine", async () => {
    const { clone, enter } = cloneOfH2("twin", "h2");
    const heddle = (...args: string[]) =>
      clone.tryRun([...enter, ...clone.heddle(...args)], { env: { HEDDLE_DATA_DIR: clone.dataDir } });
    expect(await startAgent(clone, [], enter).ended).toBe(5);
    expect(heddle("status").stderr).toContain("`heddle recover machine --new`");
    expect(heddle("recover", "machine", "--new").status).toBe(0);
    await ready(startAgent(clone, ["--node", "twin", "--join-token", newToken()], enter));
    await joined(clone);
  });

  test("is a new node with another name and a token, and the original keeps its containers", async () => {
    const { clone, enter } = cloneOfH2("clone", "web9");
    await ready(startAgent(clone, ["--join-token", newToken()], enter));
    await waitFor("the clone to join", () => partOf(clone, "server")?.state === "ok" || undefined);
    const one = identityOf(h2);
    const other = identityOf(clone);
    expect([one.name, other.name]).toEqual(["h2", "web9"]);
    expect([one.id === other.id, one.vtepMac === other.vtepMac]).toEqual([false, false]);
    expect(cluster.fabric.ask(clone, "ipam", "show")).toBeDefined();
    await reaches(near, far);
    expect(partOf(h2, "server")?.state).toBe("ok");
  });

  test("is refused if it cannot be told apart from the original", async () => {
    const copy = cluster.lab.addHost("copy", 1);
    cpSync(h2.dataDir, copy.dataDir, { recursive: true });
    await ready(startAgent(copy));
    const refused = () =>
      partOf(copy, "server")?.summary.includes("another machine uses the identity of this node");
    await waitFor("the refusal", () => refused() || undefined);
    expect(partOf(h2, "server")?.state).toBe("ok");
    await reaches(near, far);
  });
});

/**
 * Calls the plugin on a real agent as container runtimes may: twice, too late, out of order and with invalid
 * input.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import type { CniCallError, CniRuntime, NetworkList, PluginConf } from "../lab/cni-runtime.ts";
import { run, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { difference, ipv4Of, TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let cni: CniRuntime;
let before: readonly string[];

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1 } });
  h1 = cluster.host("h1");
  cni = cluster.cni(h1);
  cluster.fabric.ask(h1, "network", "create", "tiny", "--pool", "10.91.0.0/30");
  cluster.fabric.ask(h1, "network", "create", "plain", "--pool", "10.92.0.0/24");
  // The agent applies a network after the command has returned.
  await allApplied(h1);
  expect(h1.run(["nft", "list", "ruleset"])).toContain("10.92.0.0/24");
  before = h1.snapshot();
});
afterAll(() => cluster?.dispose());

async function refused(call: Promise<unknown>): Promise<CniCallError> {
  return call.then(
    (result) => expect.unreachable(`expected an error, got ${JSON.stringify(result)}`),
    (error: unknown) => error as CniCallError,
  );
}

/** The plugin alone, with a configuration of the test's own. */
function only(conf: Readonly<Record<string, unknown>>): CniRuntime {
  return cluster.cniWith(h1, { type: "heddle", ...conf });
}

/** Makes one call with arbitrary variables and input. */
async function raw(command: string, { containerId, netns }: Container["attachment"], stdin: string) {
  const variables = {
    CNI_COMMAND: command,
    CNI_CONTAINERID: containerId,
    CNI_NETNS: netns,
    CNI_IFNAME: "eth0",
  };
  const { status, stdout } = await cni.run("heddle", variables, stdin);
  return {
    status,
    answer: stdout === "" ? undefined : (JSON.parse(stdout) as { code?: number; msg?: string }),
  };
}

describe("ADD and DEL", () => {
  test("a repeated ADD returns the same result", async () => {
    const { attachment } = cluster.container(h1);
    const first = await cni.add(attachment);
    expect(await cni.add(attachment)).toEqual(first);
    await cni.del(attachment);
    expect(await cluster.leases(h1)).toEqual([]);
  });

  test("DEL works without a namespace, twice, and for a container that never existed", async () => {
    const container = cluster.container(h1);
    await cni.add(container.attachment);
    await container.dispose();
    await cni.del({ containerId: container.id, netns: "" });
    await cni.del({ containerId: container.id, netns: "" });
    await cni.del({ containerId: "never-was", netns: "/run/netns/never-was" });
    expect(await cluster.leases(h1)).toEqual([]);
  });

  const published = (protocol = "tcp") => ({
    ...cluster.container(h1).attachment,
    capabilityArgs: { portMappings: [{ hostPort: 8080, containerPort: 80, protocol }] },
  });
  const listen = (ip: string) => h1.start(["busybox", "httpd", "-f", "-p", `${ip}:8080`, "-h", h1.dataDir]);
  const listens = () => waitFor("the listener", () => h1.run(["ss", "-Hltn", "sport = 8080"]) !== "");
  /** Returns the error of a program that takes the port and ends. */
  const bindError = (protocol: string) => {
    const socket =
      protocol === "tcp"
        ? "net.createServer().listen"
        : "dgram.createSocket({ type: 'udp4', reuseAddr: true }).bind";
    return h1.tryRun([process.execPath, "-e", `${socket}(8080, '127.0.0.1', process.exit)`]).stderr;
  };

  test.each(["0.0.0.0", "127.0.0.1"])(
    "the port of a program at %s is refused until the program stops",
    async (ip) => {
      const program = listen(ip);
      await listens();
      const attachment = published();
      expect((await refused(cni.add(attachment))).message).toContain(
        "tcp port 8080 of the host is in use by the program busybox",
      );
      await program.killHard();
      await cni.add(attachment);
      await cni.del(attachment);
    },
  );

  test.each(["tcp", "udp"])(
    "a program cannot take a published %s port until its container has ended",
    async (protocol) => {
      const attachment = published(protocol);
      await cni.add(attachment);
      expect(bindError(protocol)).toContain("EADDRINUSE");
      expect(cluster.fabric.component(h1, "published ports")).toBeUndefined();
      await cni.del(attachment);
      expect(bindError(protocol)).toBe("");
    },
  );

  test("a program that takes a published port while no agent runs is a problem until it stops", async () => {
    const attachment = published();
    await cni.add(attachment);
    await cluster.fabric.agent(h1).stop();
    const program = listen("0.0.0.0");
    await listens();
    await cluster.startAgent(h1);
    const summary = () => cluster.fabric.component(h1, "published ports")?.summary;
    await expect.poll(summary).toContain("the program busybox both have the host's port 8080/tcp");
    await program.killHard();
    await expect.poll(summary).toBeUndefined();
    await cluster.fabric.agent(h1).stop();
    await cluster.startAgent(h1);
    await cluster.connected();
    expect(bindError("tcp")).toContain("EADDRINUSE");
    await cni.del(attachment);
  });

  test("a port serves the successor of a container that ended without DEL, also after a late DEL", async () => {
    const first = published();
    await cni.add(first);
    run(["ip", "netns", "del", first.containerId]);
    const successor = cluster.container(h1);
    const second = { ...first, ...successor.attachment };
    await cni.add(second);
    writeFileSync(join(h1.dataDir, "who"), "successor");
    const server = successor.start(["busybox", "httpd", "-f", "-p", "80", "-h", h1.dataDir]);
    const answer = () => h1.tryRun(["curl", "-sm1", "http://localhost:8080/who"]).stdout;
    await expect.poll(answer).toBe("successor");
    await cni.del({ ...first, netns: "" });
    expect([answer(), bindError("tcp")]).toEqual(["successor", expect.stringContaining("EADDRINUSE")]);
    await server.killHard();
    await cni.del(second);
  });

  test("no new container publishes an address, protocol and port at which Heddle listens", async () => {
    const publishing = (protocol: string, hostPort: number, hostIP = "") => ({
      ...container.attachment,
      capabilityArgs: { portMappings: [{ hostPort, containerPort: 80, protocol, hostIP }] },
    });
    const container = cluster.container(h1);
    // The agent and the server are two processes here.
    const sockets = h1.run(["ss", "-Hlntu"]).trim().split("\n");
    const listeners = sockets.map(
      (line) => /^(\w+) .*? \[?([\da-f.:*]+?)\]?(?:%\S+)?:(\d+) /.exec(line) ?? [],
    );
    expect(listeners.map(([, , , port]) => port)).toEqual(
      expect.arrayContaining(["53", "8500", "8502", "8600"]),
    );
    for (const [, protocol = "", ip = "", port] of listeners) {
      // The node only sends probes from this port.
      if (port === "7273") continue;
      for (const hostIP of ip === "169.254.1.1" ? [ip] : new Set(["", ip.replace("*", "")]))
        expect((await refused(cni.add(publishing(protocol, Number(port), hostIP)))).message).toMatch(
          new RegExp(`${protocol} port ${port} of the host is in use by (Heddle|the node's tunnels)`),
        );
    }
    expect(await cluster.leases(h1)).toEqual([]);
    for (const free of [
      publishing("udp", 8500),
      publishing("tcp", 8500, h1.address),
      publishing("udp", 53),
    ]) {
      await cni.add(free);
      expect(cluster.fabric.component(h1, "published ports")).toBeUndefined();
      await cni.del(free);
    }
  });

  test("a running container keeps a port at which Heddle listens later, and is reported", async () => {
    const portMappings = [{ hostPort: 8653, containerPort: 80, protocol: "tcp" }];
    const attachment = { ...cluster.container(h1).attachment, capabilityArgs: { portMappings } };
    const first = await cni.add(attachment);
    await cluster.fabric.agent(h1).stop();
    await cluster.fabric.startAgent(h1, "--dns", "127.0.0.1:8653");
    expect(await cni.add(attachment)).toEqual(first);
    const summary = () => cluster.fabric.component(h1, "published ports")?.summary;
    expect(summary()).toMatch(/the program heddle.* both have the host's port 8653\/tcp/);
    await cni.del(attachment);
    expect(summary()).toBeUndefined();
    await refused(cni.add(attachment));
    await cluster.fabric.agent(h1).stop();
    await cluster.startAgent(h1);
    await cluster.connected();
  });

  test("ADD into a missing namespace is refused, names it and keeps no address", async () => {
    const error = await refused(cni.add({ containerId: "ghost", netns: "/run/netns/ghost" }));
    expect(error).toMatchObject({ code: 3, message: expect.stringContaining("/run/netns/ghost") });
    expect(await cluster.leases(h1)).toEqual([]);
  });

  test.each([
    ["garbage", "{nonsense", 6, "not JSON"],
    ["nothing", "", 6, "empty"],
    ["another version", '{"cniVersion":"9.0.0","name":"demo","type":"heddle"}', 1, "9.0.0"],
    ["no name", '{"cniVersion":"1.1.0","type":"heddle"}', 7, "name"],
    [
      "an unknown network",
      '{"cniVersion":"1.1.0","name":"demo","type":"heddle","network":"nowhere"}',
      7,
      "nowhere",
    ],
    [
      "a misspelt network",
      '{"cniVersion":"1.1.0","name":"demo","type":"heddle","netwrk":"plain"}',
      7,
      'write it "network"',
    ],
  ])("%s on standard input is refused with a message", async (_, stdin, code, sentence) => {
    const { status, answer } = await raw("ADD", cluster.container(h1).attachment, stdin);
    expect({ status, answer }).toMatchObject({
      status: 1,
      answer: { code, msg: expect.stringContaining(sentence) },
    });
    expect(await cluster.leases(h1)).toEqual([]);
  });
});

describe("a pool of four addresses", () => {
  test("allocates its two usable addresses, then reports exhaustion to ADD and to STATUS", async () => {
    const tiny = only({ network: "tiny" });
    await tiny.status();
    const containers = [cluster.container(h1), cluster.container(h1)];
    const ips = [];
    for (const { attachment } of containers) ips.push(ipv4Of(await tiny.add(attachment)));
    expect(ips.toSorted()).toEqual(["10.91.0.1", "10.91.0.2"]);

    const error = await refused(tiny.add(cluster.container(h1).attachment));
    expect(error.code).toBe(101);
    expect(error.message).toContain("10.91.0.0/30");
    expect(await refused(tiny.status())).toMatchObject({
      code: 50,
      message: expect.stringContaining("10.91.0.0/30"),
    });
    for (const { attachment } of containers) await tiny.del(attachment);
    expect(await refused(tiny.status())).toMatchObject({
      code: 50,
      message: expect.stringContaining("0 in use and 2 in quarantine"),
    });
    expect(await cluster.leases(h1)).toEqual([]);
  });
});

describe("CHECK", () => {
  test("fails for a container that lost its route, and passes when ADD has repaired it", async () => {
    const container = cluster.container(h1);
    const result = await cni.add(container.attachment);
    await cni.check(container.attachment);
    container.run(["ip", "route", "del", "default"]);
    const error = await refused(cni.check(container.attachment));
    expect(error).toMatchObject({ code: 104, message: expect.stringContaining("0.0.0.0/0") });
    expect(await cni.add(container.attachment)).toEqual(result);
    await cni.check(container.attachment);
    await cni.del(container.attachment);
  });

  test("fails for a container that is not attached", async () => {
    expect(await refused(cni.check(cluster.container(h1).attachment))).toMatchObject({ code: 3 });
  });
});

describe("GC", () => {
  test("removes unlisted attachments and keeps listed ones", async () => {
    const kept = cluster.container(h1);
    const stale = cluster.container(h1);
    await cni.add(kept.attachment);
    await cni.add(stale.attachment);
    await cni.gc([kept.attachment]);
    expect((await cluster.leases(h1)).every(({ owner }) => owner.containerId === kept.id)).toBe(true);
    await waitFor(
      "the interface to go",
      () => !stale.run(["ip", "-br", "link"]).includes("eth0") || undefined,
    );
    await cni.check(kept.attachment);
    await cni.gc([]);
    expect(await cluster.leases(h1)).toEqual([]);
  });
});

describe("an agent that does not run", () => {
  test("is named by every call, and DEL succeeds when it is back", async () => {
    const { attachment } = cluster.container(h1);
    const result = await cni.add(attachment);
    await cluster.fabric.agent(h1).killHard();
    const conf = JSON.stringify({ cniVersion: "1.1.0", name: "demo", type: "heddle" });
    for (const [command, code] of Object.entries({ ADD: 11, DEL: 11, CHECK: 11, STATUS: 50 })) {
      const { status, answer } = await raw(command, attachment, conf);
      expect({ command, status, answer }).toMatchObject({
        command,
        status: 1,
        answer: { code, msg: expect.stringContaining("it is not running; start it") },
      });
    }
    await cluster.startAgent(h1);
    expect(await cni.add(attachment)).toEqual(result);
    await cni.del(attachment);
  });
});

test("once all containers are gone, nothing is left on the host and no address is in use", async () => {
  expect(await cluster.leases(h1)).toEqual([]);
  // A link that was withdrawn when the agent was killed remains for 30 s unless its namespace ends.
  await Promise.all(h1.containers.map((container) => container.dispose()));
  let left: readonly string[] = [];
  const isClean = () => {
    left = difference(before, h1.snapshot());
    return left.length === 0 || undefined;
  };
  await waitFor("the host to be as before", isClean).catch(() => expect(left).toEqual([]));
});

describe("as the IPAM plugin of another plugin", () => {
  const debian = "/usr/lib/cni";
  const delegating = (conf: PluginConf): NetworkList => ({
    cniVersion: "1.0.0",
    name: conf.type,
    plugins: [{ ...conf, ipam: { type: "heddle", network: "plain", routes: [{ dst: "0.0.0.0/0" }] } }],
  });

  test.each<PluginConf>([{ type: "bridge", bridge: "br-plain", isGateway: true }, { type: "ptp" }])(
    "$type gets its addresses from the fabric, and releases them",
    async (conf) => {
      const leaseCount = (await cluster.leases(h1)).length;
      const runtime = cluster.cniWith(h1, delegating(conf), [debian]);
      const containers = [cluster.container(h1), cluster.container(h1)];
      const results = [];
      for (const { attachment } of containers) results.push(await runtime.add(attachment));
      const ips = results.map((result) => ipv4Of(result));
      expect(new Set(ips).size).toBe(2);
      for (const ip of ips) expect(ip).toMatch(/^10\.92\.0\./);
      const [first] = containers;
      const gateway = results[0]?.ips?.[0]?.gateway ?? "";
      expect(first?.run(["ping", "-c1", "-W2", gateway])).toContain("1 received");
      if (conf.type === "bridge")
        expect(first?.run(["ping", "-c1", "-W2", ips[1] ?? ""])).toContain("1 received");
      for (const { attachment } of containers) {
        await runtime.check(attachment);
        await runtime.del(attachment);
      }
      // The node keeps one address as the gateway.
      expect((await cluster.leases(h1)).length - leaseCount).toBeLessThanOrEqual(1);
      const kept = (await cluster.leases(h1)).filter(({ owner }) =>
        containers.some(({ id }) => id === owner.containerId),
      );
      expect(kept).toEqual([]);
    },
  );
});

/** A network with backend `bridge`: containers of Docker and of CNI on two hosts share one layer-2 segment. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { Background, run, waitFor } from "../lab/command.ts";
import { DockerFabric } from "../lab/docker-fabric.ts";
import type { Host } from "../lab/host.ts";
import { Sniffer } from "../lab/sniffer.ts";
import { difference, ipv4Of } from "../lab/test-cluster.ts";

const pool = "10.70.0.0/24";
const packets = 100;

/** A container, whichever runtime started it. */
interface Member {
  readonly name: string;
  readonly netns: string;
  readonly ipv4: string;
}

const lab = new DockerFabric(2);
const h1 = lab.host(0);
const h2 = lab.host(1);
const before = new Map<Host, readonly string[]>();
const runtimes = new Map<Host, CniRuntime>();
let cni1: Member;
let docker1: Member;
let cni2: Member;
let docker2: Member;

beforeAll(async () => {
  for (const host of lab.hosts) {
    // A purge leaves forwarding on for Docker, so these hosts have it from the start.
    host.run(["sysctl", "-qw", "net.ipv6.conf.all.forwarding=1"]);
    await lab.engine(host).start();
    lab.engine(host).loadImage();
    before.set(host, host.snapshot());
  }
  await lab.fabric.startServer();
  for (const host of lab.hosts) await lab.startAgent(host);
  lab.fabric.ask(
    h1,
    "network",
    "create",
    "lan",
    "--pool",
    pool,
    "--block-prefix",
    "28",
    "--backend",
    "bridge",
  );
  lab.createNetwork("lan", "--subnet", pool, "-o", "heddle.network=lan");
  cni1 = await attach(h1, "cni1");
  docker1 = start(h1, "docker1");
  cni2 = await attach(h2, "cni2");
  docker2 = start(h2, "docker2");
}, 300_000);

afterAll(() => lab.dispose(), 60_000);

async function attach(host: Host, name: string): Promise<Member> {
  const { binDir, confDir, enter } = host;
  lab.fabric.ask(host, "cni", "install", "--network", "lan", "--bin-dir", binDir, "--conf-dir", confDir);
  const runtime = new CniRuntime({ binDirs: [binDir], conf: confDir, enter });
  runtimes.set(host, runtime);
  const container = host.addContainer(name);
  return { name, netns: container.netns, ipv4: ipv4Of(await runtime.add(container.attachment)) };
}

function start(host: Host, name: string): Member {
  const { ipv4 } = lab.run(host, "lan", name);
  const pid = lab.docker(host, "inspect", "-f", "{{.State.Pid}}", name).trim();
  return { name, netns: `/proc/${pid}/ns/net`, ipv4 };
}

function inside({ netns }: Member, ...command: readonly string[]): string[] {
  return ["nsenter", `--net=${netns}`, ...command];
}

async function reaches(from: Member, address: string): Promise<void> {
  await waitFor(`${from.name} to reach ${address}`, () => {
    return (
      run(inside(from, "sh", "-c", `ping -c1 -W1 ${address} || true`)).includes(" 0% packet loss") ||
      undefined
    );
  });
}

/** Joins the group unless it is a broadcast address, and prints the number of packets so far. */
const receiver = `
  const [group, own] = process.argv.slice(1);
  const socket = require("node:dgram").createSocket({ type: "udp4", reuseAddr: true });
  let count = 0;
  socket.on("message", () => console.log(++count));
  socket.bind(7000, () => {
    if (group.startsWith("239.")) socket.addMembership(group, own);
    console.log("ready");
  });`;
const sender = `
  const [group, own, count] = process.argv.slice(1);
  const socket = require("node:dgram").createSocket("udp4");
  socket.bind(0, own, async () => {
    socket.setBroadcast(true);
    socket.setMulticastInterface(own);
    for (let i = 0; i < Number(count); i++) {
      await new Promise((sent) => socket.send("x", 7000, group, sent));
      await new Promise((later) => setTimeout(later, 2));
    }
    socket.close();
  });`;

describe("one segment", () => {
  test("containers of both runtimes reach each other on both hosts, without a router between them", async () => {
    const all = [cni1, docker1, cni2, docker2];
    for (const from of all) for (const to of all) if (from !== to) await reaches(from, to.ipv4);
    for (const [from, to] of [
      [cni1, docker2],
      [docker1, cni2],
    ] as const) {
      const [, mac = "none"] = /link\/ether (\S+)/.exec(run(inside(to, "ip", "link", "show", "eth0"))) ?? [];
      expect(run(inside(from, "ip", "neigh", "show", to.ipv4))).toContain(mac);
    }
  });

  test("ARP requests for a container arrive on the other host, those for the gateway stay on their own", async () => {
    const sniffer = await Sniffer.start(cni2.netns, "eth0", "arp");
    run(inside(docker1, "ip", "neigh", "flush", "dev", "eth0"));
    await reaches(docker1, h1.address);
    await reaches(docker1, cni2.ipv4);
    await sniffer.seen(`who-has ${cni2.ipv4} tell ${docker1.ipv4}`);
    expect(sniffer.lines.filter((line) => line.includes("who-has 169.254."))).toEqual([]);
    await sniffer.stop();
  });

  test.each([
    ["a multicast group", "239.1.2.3"],
    ["the broadcast address", "10.70.0.255"],
  ])(`each packet to %s arrives once in every container of both hosts`, async (_, group) => {
    const receivers = [docker1, cni2, docker2].map(
      (member) => new Background(inside(member, process.execPath, "-e", receiver, group, member.ipv4)),
    );
    try {
      for (const each of receivers)
        await waitFor("a receiver", () => each.stdout.includes("ready") || undefined);
      run(inside(cni1, process.execPath, "-e", sender, group, cni1.ipv4, `${packets}`));
      const counts = () => receivers.map(({ stdout }) => Number(stdout.trim().split("\n").at(-1)));
      await waitFor("all packets", () => counts().every((count) => count >= packets) || undefined).catch(
        () => undefined,
      );
      expect(counts()).toEqual([packets, packets, packets]);
    } finally {
      for (const each of receivers) await each.stop();
    }
  });

  test("hosts and external addresses are reached through the container's own node", async () => {
    for (const member of [cni1, docker1, cni2, docker2]) await reaches(member, "10.77.1.1");
    for (const host of [h1, h2])
      for (const { ipv4 } of [cni1, docker1, cni2, docker2])
        await waitFor(`${host.name} to reach ${ipv4}`, () => {
          return host.tryRun(["ping", "-c1", "-W1", ipv4]).status === 0 || undefined;
        });
  });
});

test("a restart of the agent loses no packet and changes no link", async () => {
  // The link of the container probes ends with the agent.
  const links = () => h1.run(["ip", "-br", "link"]).replace(/^hdprobe .*\n/m, "");
  const earlier = links();
  const ping = new Background(inside(docker1, "ping", "-i0.1", "-W1", cni2.ipv4));
  await lab.fabric.agent(h1).killHard();
  await lab.startAgent(h1);
  const count = ping.stdout.split("\n").length;
  await waitFor("more answers", () => ping.stdout.split("\n").length > count + 10 || undefined);
  const sequence = [...ping.stdout.matchAll(/seq=(\d+)/g)].map(([, number]) => Number(number));
  await ping.stop();
  expect(sequence).toEqual(sequence.map((_, i) => (sequence[0] ?? 0) + i));
  expect(links()).toBe(earlier);
});

test("down --purge leaves the host as it was", async () => {
  for (const host of lab.hosts) {
    for (const container of host.containers) await runtimes.get(host)?.del(container.attachment);
    for (const container of host.containers) await container.dispose();
  }
  await lab.removeContainers();
  for (const host of lab.hosts) {
    await lab.nothingLeft(host);
    await lab.fabric.agent(host).killHard();
    lab.fabric.ask(host, "down", "--purge", "--yes", "--data-dir", host.dataDir);
    expect(difference(before.get(host) ?? [], host.snapshot())).toEqual([]);
  }
});

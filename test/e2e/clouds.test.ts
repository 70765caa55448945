/** One fabric over three clouds with NAT between them (test/lab/cloud-fabric.ts). The tests of a suite build on each other. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { apiSockets, type NodePath } from "../../daemon/index.ts";
import {
  allPairsTalk,
  CloudFabric,
  healingMs,
  pings,
  type Workload,
  wireguardLinkOf,
} from "../lab/cloud-fabric.ts";
import { run, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Sniffer } from "../lab/sniffer.ts";
import { difference } from "../lab/test-cluster.ts";

const fabric = new CloudFabric();
const { a1, a2, b1, b2, c1, c2 } = fabric.hosts;
const before = c2.snapshot();
const workloads: Workload[] = [];

beforeAll(async () => {
  // The link to cloud c silently drops large packets from and to cloud a.
  const ends = `{ ${fabric.a.publicAddress}, ${fabric.c.publicAddress} }`;
  const large = `ip saddr ${ends} ip daddr ${ends} ip protocol udp ip length gt 1460`;
  fabric.clouds.internet.run(["nft", `add rule ip cuts forward ${large} drop`]);
  await fabric.start();
  for (const host of Object.values(fabric.hosts)) workloads.push(await fabric.attach(host, "plain"));
  for (const host of [a1, a2, c2]) workloads.push(await fabric.attach(host, "secret"));
}, 2 * healingMs);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabric.logs())));
afterAll(() => fabric.dispose());

function on(host: Host, network: Workload["network"] = "plain"): Workload {
  const found = workloads.find((each) => each.host === host && each.network === network);
  if (!found) throw new Error(`${host.name} has no container in ${network}`);
  return found;
}

function pathBecomes(from: Host, to: Host, expected: object): Promise<NodePath> {
  const matching = () => {
    const path = fabric.path(from, to);
    expect(path).toMatchObject(expected);
    return path;
  };
  return waitFor(`the path from ${from.name} to ${to.name}`, matching, healingMs);
}

function wg(host: Host, field: string): string {
  return host.run(["wg", "show", wireguardLinkOf(host), field]).trim();
}

let port = 9000;

/** Opens a TCP connection that streams lines. Returns a function that waits for further lines on the same connection. */
async function connect(from: Workload, to: Workload): Promise<() => Promise<unknown>> {
  const lines = "for i in $(seq 3000); do echo $i; sleep 0.3; done";
  to.container.start(["busybox", "nc", "-l", "-p", `${++port}`, "-e", "sh", "-c", lines]);
  await waitFor("the listener", () => to.container.run(["ss", "-ltn"]).includes(`:${port}`));
  const client = from.container.start(["bash", "-c", `exec cat < /dev/tcp/${to.ipv4}/${port}`]);
  const flows = () => {
    const { length } = client.stdout;
    return waitFor("data on the connection", () => client.stdout.length > length, healingMs);
  };
  await flows();
  return flows;
}

async function bestPathsChosen(): Promise<void> {
  await pathBecomes(a1, a2, { way: "direct", wireguard: { endpoint: `${a2.address}:51873` } });
  // Each node proves the path for itself, so the other one may be a probe behind.
  await pathBecomes(a2, a1, { way: "direct" });
  await pathBecomes(a2, b1, { way: "wireguard" });
  // Both are behind NAT. They use a relay first only if that is ready before their own handshake.
  await pathBecomes(a2, b2, { way: "wireguard" });
  await pathBecomes(a2, c2, { way: "relay" });
}

describe("a fabric over three clouds", { timeout: 3 * healingMs }, () => {
  test("connects all pairs of containers, and each node to them", async () => {
    await allPairsTalk(workloads);
    for (const { ipv4 } of workloads)
      await waitFor(`a2 to reach ${ipv4}`, () => a2.tryRun(["ping", "-c1", "-W1", ipv4]).status === 0);
    expect(c2.tryRun(c2.heddle("status", "--ready")).stderr).toBe("");
    expect(fabric.component(c2, "overlay")?.details?.["problems"]).toEqual([]);
  });

  test("chooses the best path for each pair, and shows why", async () => {
    await bestPathsChosen();
    expect(a2.run(a2.heddle("node", "ls"))).toMatch(/^c2 .* relay [bc]1 +VXLAN does not pass; /m);
    expect(a2.run(a2.heddle("node", "ls", "--history"))).toMatch(/^a1 +\S+Z +direct .*\na1 +\S+Z +vxlan /m);
    expect(a2.run(a2.heddle("trace", on(a2).ipv4, on(c2).ipv4))).toMatch(
      /WireGuard tunnel \w+ by relay [bc]1: /,
    );
    expect(a2.run(a2.heddle("trace", on(a2, "secret").ipv4, on(a1).ipv4))).toContain("WireGuard tunnel");
  });

  test("leaves out instances at the private address of a node in another cloud, and publishes public addresses", async () => {
    const api = (host: Host, path: string, ...options: readonly string[]) =>
      host.run([
        "curl",
        "-sSf",
        ...options,
        "--unix-socket",
        `${host.runDir}/${apiSockets.agent}`,
        `http://localhost/v1/${path}`,
      ]);
    const instances = [
      [a1, ""],
      [b2, ""],
      [c2, on(c2).ipv4],
    ] as const;
    for (const [host, Address] of instances) {
      const service = { Name: "web", Address, Port: 8080, Meta: { "heddle-virtual": "true" } };
      api(host, "agent/service/register", "-XPUT", "-d", JSON.stringify(service));
    }
    const dig = (name: string) =>
      a2.run(["dig", "+short", "@127.0.0.1", "-p8600", name]).trim().split("\n").toSorted();
    // Each network that reaches other instances has slots of its own.
    const balanced = () => {
      const { stdout } = a2.tryRun(["nft", "list map inet heddle_services instances4"]);
      return [...new Set(stdout.match(/(?<= : )[\d.]+(?= \. 8080)/g))].toSorted();
    };
    await waitFor("the status", () =>
      fabric.component(a2, "service addresses")?.summary.includes("web on b2;"),
    );
    const reachable = [a1.address, on(c2).ipv4];
    await expect.poll(() => dig("web.service.consul")).toEqual(reachable);
    await expect.poll(balanced).toEqual(reachable);
    const { Node } = JSON.parse(api(a2, "catalog/node/b1"));
    expect(Node.TaggedAddresses).toMatchObject({
      lan: b1.address,
      wan: fabric.b.publicAddress,
      wan_ipv4: fabric.b.publicAddress,
    });
    for (const [host] of instances) api(host, "agent/service/deregister/web", "-XPUT");
  });

  test("finds the MTU of a path that drops large packets, and lowers the MSS", async () => {
    await pathBecomes(a2, b1, { wireguard: { mtu: 1420 } });
    await waitFor("the MTU", () => a2.run(["ip", "route", "get", on(c1).ipv4]).includes("mtu 1380"));
    const sniffer = await Sniffer.start(on(c1).container.netns, "eth0", "tcp");
    await connect(on(a2), on(c1));
    expect(await sniffer.seen("Flags [S]")).toContain("mss 1340");
    await sniffer.stop();
  });

  test("names a path that is too narrow for IPv6, and gives IPv4 a size that passes", async () => {
    const ends = `{ ${fabric.a.publicAddress}, ${fabric.b.publicAddress} }`;
    const large = `ip saddr ${ends} ip daddr ${ends} ip protocol udp ip length gt 1300`;
    const input = `table ip narrow { chain forward { type filter hook forward priority 0; ${large} drop; }; }`;
    fabric.clouds.internet.run(["nft", input]);
    for (const [from, to] of [
      [a2, b1],
      [b1, a2],
    ] as const)
      await waitFor(
        "the MTU",
        () => from.run(["ip", "route", "get", on(to).ipv4]).includes("mtu 1200"),
        healingMs,
      );
    expect(a2.run(["ip", "route", "get", on(b1).ipv6])).toContain("mtu 1280");
    const narrow = /WireGuard path to node b\d drops packets above \d+ bytes, and containers send 1280/;
    // The summary has only the oldest fault, and a path to cloud c is as narrow if its relay is in cloud b.
    const failing = () => JSON.stringify(fabric.component(a2, "paths")?.details?.["failing"]);
    await waitFor("the status to name it", () => narrow.test(failing()));
    expect(fabric.component(a2, "paths")?.summary).toMatch(/WireGuard path to node \w+ drops packets above/);
    on(b1).container.start(["busybox", "nc", "-l", "-p", "8999", "-e", "head", "-c", "100000", "/dev/zero"]);
    await waitFor("the listener", () => on(b1).container.run(["ss", "-ltn"]).includes(":8999"));
    const client = on(a2).container.start(["bash", "-c", `wc -c < /dev/tcp/${on(b1).ipv4}/8999`]);
    await waitFor("the transfer", () => client.stdout.trim() === "100000");

    // A line of 1,400 bytes passes larger packets as fragments, which is no success. The limit of 1,340 is padded down.
    const line = [fabric.b.publicAddress, "via", fabric.b.publicAddress, "mtu", "lock", "1400"];
    fabric.clouds.internet.run(["ip", "route", "add", ...line]);
    fabric.clouds.internet.run(["nft", "delete table ip narrow"]);
    await pathBecomes(a2, b1, { wireguard: { mtu: 1328 } });
    fabric.clouds.internet.run(["ip", "route", "delete", ...line]);
  });

  test("keeps a TCP connection from the direct path to a relay and back", async () => {
    const flows = await connect(on(a2), on(b2));
    const direct = "udp sport 51873 udp dport 51873";
    const input = `table ip direct { chain forward { type filter hook forward priority 0; ${direct} drop; }; }`;
    fabric.clouds.internet.run(["nft", input]);
    await pathBecomes(a2, b2, { way: "relay", reason: expect.stringContaining("stopped responding") });
    await flows();
    const allWork = /^\d+ working paths to [^;]*relay[^;]*$/;
    await waitFor("probes to pass the relays", () =>
      allWork.test(fabric.component(a2, "paths")?.summary ?? ""),
    );
    fabric.clouds.internet.run(["nft", "delete table ip direct"]);
    await pathBecomes(a2, b2, { way: "wireguard" });
    await flows();
  });

  test("keeps a TCP connection when the relay dies, and when a cloud is cut off and heals", async () => {
    const flows = await connect(on(a2, "secret"), on(c2, "secret"));
    const { relay } = await pathBecomes(a2, c2, { way: "relay" });
    const [dead, spare] = relay === "b1" ? [fabric.b, fabric.c] : [fabric.c, fabric.b];
    dead.cable(dead.edge, false);
    await pathBecomes(a2, c2, { relay: spare.edge.name });
    await flows();
    dead.cable(dead.edge, true);

    fabric.clouds.cut(fabric.c);
    await pathBecomes(a2, c2, { way: "silent" });
    await waitFor("the status to name the node", () => fabric.component(a2, "paths")?.summary.includes("c2"));
    await allPairsTalk([on(c1), on(c2)]);
    // Otherwise b1 would refuse the handshakes of c2 if the clock of c2 went back.
    const forgotten = `${wg(c2, "public-key")}\t0`;
    await waitFor("b1 to forget the handshake", () => wg(b1, "latest-handshakes").includes(forgotten));
    fabric.clouds.heal();
    await flows();
    await allPairsTalk(workloads);
  });

  test("moves a TCP connection off a relay that the operator no longer allows", async () => {
    const flows = await connect(on(a2, "secret"), on(c2, "secret"));
    const { relay } = await pathBecomes(a2, c2, { way: "relay" });
    const [refused, allowed] = relay === "b1" ? [b1, c1] : [c1, b1];
    expect(a1.run(a1.heddle("node", "relays", "--only", allowed.name))).toBe(
      `allowed: ${allowed.name}\nrelays:  ${allowed.name}\nrefused: ${refused.name}\n`,
    );
    await pathBecomes(a2, c2, { relay: allowed.name });
    await flows();
    await expect
      .poll(() => fabric.component(refused, "relay")?.summary)
      .toContain("heddle node relays --only");
    expect(a1.run(a1.heddle("node", "relays", "--any"))).toContain("relays:  b1 c1");
    await allPairsTalk(workloads);
  });

  test("gives a new key to a node that starts with the key of another", async () => {
    const file = (host: Host) => join(host.dataDir, "wireguard.json");
    const read = (host: Host) => JSON.parse(readFileSync(file(host), "utf8"));
    const taken = read(c2).current;
    await fabric.killAgent(b2);
    writeFileSync(file(b2), JSON.stringify({ ...read(b2), current: taken }));
    await fabric.startAgent(b2);
    expect(fabric.logs()).toContain("has the same WireGuard key");
    expect([read(b2), read(c2)].map(({ current }) => current.publicKey === taken.publicKey)).toEqual([
      false,
      true,
    ]);
    await allPairsTalk([on(a2), on(b2), on(c2)]);
  });

  test("keeps a TCP connection without the agent, and through a rotation of the key", async () => {
    const flows = await connect(on(a2), on(c2));
    const first = wg(c2, "public-key");
    expect(wg(b1, "peers")).toContain(first);
    await fabric.killAgent(c2);
    await pathBecomes(a2, c2, { way: "silent" });
    await flows();
    await fabric.startAgent(c2, ["--wireguard-go", "--wireguard-key-lifetime", "20s"]);
    await waitFor("a new key", () => wg(c2, "public-key") !== first && !wg(b1, "peers").includes(first));
    await flows();
  });

  test("never sends an encrypted network in plain text, even without its device and with a plain route", async () => {
    const from = on(a2, "secret");
    const to = on(a1, "secret");
    const sniffer = await Sniffer.start(a2.netns, "eth0", "icmp or udp port 4789");
    await allPairsTalk([from, to, on(a1)]);
    await fabric.killAgent(a2);
    a2.run(["ip", "link", "delete", wireguardLinkOf(a2)]);
    a2.run(["ip", "route", "add", to.ipv4, "via", a1.address]);
    const answers = await Promise.all([
      pings(from, to.ipv4),
      pings(from, on(a1).ipv4),
      pings(on(a2), to.ipv4),
    ]);
    expect(answers).toEqual([false, false, false]);
    expect(a2.tryRun(["ping", "-c1", "-W1", to.ipv4]).status).not.toBe(0);
    await allPairsTalk([on(a2), on(a1)]);
    await sniffer.seen(`${on(a2).ipv4} > ${on(a1).ipv4}`);
    expect(sniffer.lines.filter((line) => /10\.91\.|fd91:/.test(line))).toEqual([]);
    await sniffer.stop();
  });

  test("takes a revoked node off WireGuard, although its agent runs", async () => {
    const key = wg(b2, "public-key");
    await allPairsTalk([on(b2), on(c1)]);
    a1.run(a1.heddle("node", "revoke", b2.name));
    await waitFor("the key to go", () => [a1, b1, c1].every((host) => !wg(host, "peers").includes(key)));
    expect(await pings(on(b2), on(c1).ipv4)).toBe(false);
    expect(fabric.component(c1, "overlay")?.state).toBe("ok");
    await allPairsTalk([on(b1), on(c1)]);
  });

  test("doctor names the closed port, and down --purge leaves nothing", async () => {
    c2.run([
      "nft",
      "table inet closed { chain input { type filter hook input priority 0; udp dport 51873 drop; }; }",
    ]);
    expect(c2.tryRun(c2.heddle("doctor", "--data-dir", c2.dataDir)).stdout).toContain(
      "udp dport 51873 accept",
    );
    c2.run(["nft", "delete table inet closed"]);

    const link = wireguardLinkOf(c2);
    const down = await c2.runAsync(c2.heddle("down", "--purge", "--yes", "--data-dir", c2.dataDir));
    expect(down).toMatchObject({ status: 0 });
    expect(difference(before, c2.snapshot())).toEqual([]);
    expect(readdirSync(c2.dataDir)).not.toContain("wireguard.json");
    expect(existsSync(`/run/wireguard/${link}.sock`)).toBe(false);
    await waitFor("wireguard-go to exit", () => run(["ip", "netns", "pids", basename(c2.netns)]) === "");
  });
});

/**
 * Runs in the virtual machine: the contract of a WireGuard device, then two members of a mesh in two namespaces. The second
 * member is this program again, with both nodes as its argument.
 */
import assert from "node:assert/strict";
import { release } from "node:os";
import { parseCidr, parseIp, parseMac, parseVni } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { openKernel } from "../../kernel/index.ts";
import { type KeyPair, newKeyPair, openMesh, Reconciler } from "../../overlay/index.ts";
import { wireguardContract } from "../contract/wireguard.ts";
import { Background, run, runAsync, waitFor } from "../lab/command.ts";

const waitMs = 60_000;
const link = "heddlewg0";
const network = {
  name: "secret",
  pools: [parseCidr("10.9.0.0/16")],
  backend: "wireguard",
  masquerade: true,
  policy: "open",
} as const;

function nodeOf(number: number, key: KeyPair) {
  return {
    ...key,
    name: `n${number}`,
    epoch: number,
    zone: "",
    port: 51_873,
    isRelay: false,
    vni: parseVni(7272),
    vxlanPort: 4789,
    vtepMac: parseMac(`02:00:00:00:00:0${number}`),
    underlay: [parseIp(`192.0.2.${number}`)],
    fabric: [parseIp(`10.9.${number}.1`)],
    prefixes: [parseCidr(`10.9.${number}.0/24`)],
  };
}

type Node = ReturnType<typeof nodeOf>;

async function join(self: Node, other: Node) {
  run(["ip", "-batch", "-"], {
    input: `address add ${self.underlay[0]}/24 dev eth0\nlink set eth0 up\nlink set lo up\n`,
  });
  const kernel = openKernel();
  const reconciler = new Reconciler({
    kernel,
    journal: { load: async () => undefined, save: async () => undefined },
  });
  const onChange = () => {
    const { self: wireguard, remotes: tunnels } = mesh.tunnels;
    const prefixes = other.prefixes.map((cidr) => ({ network: network.name, cidr }));
    const remotes = [...tunnels.values()].map((tunnel) => ({ ...other, prefixes, tunnel }));
    reconciler.setDesired({ self: { ...self, wireguard }, networks: [network], remotes, endpoints: [] });
  };
  const mesh = await openMesh({
    kernel,
    clock: systemClock,
    node: self.name,
    onChange,
    link: { name: link, port: self.port, allowsWireguardGo: false },
    onPath: () => undefined,
    onProblem: ({ message }) => process.stdout.write(`${message}\n`),
  });
  reconciler.start();
  mesh.follow({ self, privateKey: self.privateKey, nodes: [self, other] });
  return { mesh, reconciler };
}

async function twoMembers(): Promise<void> {
  const first = nodeOf(1, newKeyPair());
  const second = nodeOf(2, newKeyPair());
  run(["ip", "-batch", "-"], { input: "netns add n2\nlink add eth0 type veth peer name eth0 netns n2\n" });
  const other = new Background([
    "nsenter",
    "--net=/run/netns/n2",
    ...process.argv,
    JSON.stringify([second, first]),
  ]);
  const { mesh, reconciler } = await join(first, second);
  await waitFor(
    "probes to find the MTU",
    () => mesh.paths[0]?.wireguard.mtu === 1420 || !other.running,
    waitMs,
  );
  assert.equal(other.stderr, "");
  assert.equal(mesh.status.engine, "kernel");
  assert.match(run(["ip", "route", "get", "10.9.2.1"]), /dev heddlewg0/);
  assert.equal((await runAsync(["ping", "-c1", "10.9.2.1"])).status, 0);
  assert.match(run(["wg", "show", link]), /latest handshake/);
  await mesh.stop();
  await reconciler.reconcileNow();
  const { words, ruleset, problems } = await reconciler.dryRun();
  assert.deepEqual([words, ruleset, problems], [[], undefined, []]);
  await reconciler.purge();
  await other.killHard();
  assert.equal(run(["wg", "show", "interfaces"]).trim(), "");
}

const [, , nodes] = process.argv;
if (nodes === undefined) {
  const tests = {
    ...wireguardContract,
    "two members shake hands, carry an encrypted network, and purge": twoMembers,
  };
  for (const [title, test] of Object.entries(tests)) {
    await test();
    process.stdout.write(`ok on Linux ${release()}: ${title}\n`);
  }
  process.exit(0);
}
await join(...(JSON.parse(nodes) as [Node, Node]));
setTimeout(() => process.exit(0), 2 * waitMs);

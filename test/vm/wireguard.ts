/**
 * Runs in the virtual machine: the contract of a WireGuard device, then two members of a mesh with a router between
 * them. The second member is this program again, with both nodes as its argument.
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
    const tunnelPorts = { own: [self.port], reserved: [self.port], endpoints: [] };
    reconciler.setDesired({
      self: { ...self, wireguard },
      networks: [network],
      remotes,
      endpoints: [],
      tunnelPorts,
    });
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

const onRouter = (line: string) => run(["nsenter", "--net=/run/netns/router", "sh", "-ec", line]);

/** By proxy ARP, the members see one link. */
function addRouter(): void {
  const input = `netns add n2
    netns add router
    link add eth0 type veth peer name to1 netns router
    link add to2 netns router type veth peer name eth0 netns n2\n`;
  run(["ip", "-batch", "-"], { input });
  onRouter(`sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.proxy_arp=1
    for n in 1 2; do ip link set to$n up; ip address add 192.0.2.9/32 dev to$n; ip route add 192.0.2.$n dev to$n; done`);
}

async function twoMembers(): Promise<void> {
  const first = nodeOf(1, newKeyPair());
  const second = nodeOf(2, newKeyPair());
  addRouter();
  const other = new Background([
    "nsenter",
    "--net=/run/netns/n2",
    ...process.argv,
    JSON.stringify([second, first]),
  ]);
  const { mesh, reconciler } = await join(first, second);
  const mtuBecomes = (mtu: number) =>
    waitFor(
      `the MTU ${mtu}`,
      () => !other.running || (assert.equal(mesh.paths[0]?.wireguard.mtu, mtu) ?? true),
      waitMs,
    );
  await mtuBecomes(1420);
  // A line of 1,400 bytes, first without ICMP errors. With them, this host learns the exact limit.
  onRouter(`nft 'table ip quiet { chain c { type filter hook output priority 0; ip protocol icmp drop; }; }'
    ip route change 192.0.2.2 dev to2 mtu lock 1400`);
  await mtuBecomes(1320);
  onRouter("nft delete table ip quiet");
  await mtuBecomes(1328);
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
    "two members shake hands, find an MTU without fragments, carry an encrypted network, and purge":
      twoMembers,
  };
  for (const [title, test] of Object.entries(tests)) {
    await test();
    process.stdout.write(`ok on Linux ${release()}: ${title}\n`);
  }
  process.exit(0);
}
await join(...(JSON.parse(nodes) as [Node, Node]));
setTimeout(() => process.exit(0), 4 * waitMs);

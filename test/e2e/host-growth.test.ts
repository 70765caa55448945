/** On the real kernel, the work for one container or port does not include the others. `npm run bench -- cni` has the CPU times. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { openKernel } from "../../kernel/index.ts";
import type { AttachedEndpoint, PublishedPort, Reconciler } from "../../overlay/index.ts";
import { nodeTable } from "../../overlay/nft/ruleset.ts";
import { field, match, type NftObject, rule } from "../../overlay/nft/syntax.ts";
import { OwnTable } from "../../overlay/reconcile/own-table.ts";
import { coreTables } from "../../overlay/tables/index.ts";
import { type BigNode, fabricOf, openBigNode } from "../bench/big-node.ts";
import { endpointSpec, webNetwork } from "../fixtures/overlay-nodes.ts";
import { Background, run, waitFor } from "../lab/command.ts";
import { requireSandbox } from "../world.ts";

requireSandbox();

const pools = ["10.0.0.0/8", "fd00::/64"].map(parseCidr);
const fabric = { ...fabricOf(3), networks: [{ ...webNetwork, pools }] };
const endpoints: AttachedEndpoint[] = [];
let node: BigNode;
let reconciler: Reconciler;

const ip = (words: string) => run(["ip", "-n", node.netns, ...words.split(" ")]);

async function publish(): Promise<void> {
  const published = endpoints.flatMap(({ addresses }, at) =>
    addresses.map((each) => ({ protocol: "tcp" as const, hostPort: 1000 + at, ip: each, port: 80 })),
  );
  reconciler.setDesired({ ...fabric, endpoints: [...endpoints], published }, true);
  await reconciler.applyNow();
}

async function attach(number: number): Promise<AttachedEndpoint> {
  run(["ip", "netns", "add", `c${number}`]);
  const attached = await reconciler.attach(
    endpointSpec(`c${number}`, `10.200.0.${number}`, `fd00::${number}`),
  );
  endpoints.push(attached);
  await publish();
  return attached;
}

/** Resolves when IPv6 has confirmed its addresses, and no pass has followed for a while. */
async function quiet(): Promise<void> {
  let last = { passes: -1, atMs: 0 };
  await waitFor("the end of the passes", () => {
    const { passes } = reconciler.status;
    if (passes !== last.passes || /: hd/.test(ip("address show tentative")))
      last = { passes, atMs: performance.now() };
    return performance.now() - last.atMs > 500 || undefined;
  });
}

beforeAll(async () => {
  node = openBigNode("node");
  ip("link add docker0 address 02:00:00:00:ff:01 up type bridge");
  reconciler = node.openReconciler();
  reconciler.start();
  await attach(1);
  await quiet();
});
afterAll(async () => {
  await reconciler.stop();
  node.close();
});

test("a container with a port, and another program's veth, cause no dump, no listing and no new rule", async () => {
  const dumps = (["links", "fdb", "routeTo", "nftTable"] as const).map((name) => vi.spyOn(node.kernel, name));
  const writes = vi.spyOn(node.kernel, "nftApply");
  onTestFinished(() => void vi.restoreAllMocks());
  const attached = await attach(2);
  await quiet();
  endpoints.pop();
  await reconciler.detach(attached);
  await publish();
  ip("link add veth1 master docker0 up type veth peer name eth1 netns c2");
  run(["ip", "-n", "c2", "link", "set", "eth1", "up"]);
  await quiet();
  ip("link delete veth1");
  await quiet();
  expect(dumps.map(({ mock }) => mock.calls.length)).toEqual([0, 0, 0, 0]);
  const commands = writes.mock.calls
    .flatMap(([each]) => each)
    .map((each) => Object.values(each as object)[0]);
  expect(new Set(commands.flatMap(Object.keys))).toEqual(new Set(["element"]));
  expect(await reconciler.dryRun()).toEqual(expect.objectContaining({ words: [], problems: [] }));
});

test.each([
  ["link set LINK down"],
  ["link set LINK down", "link set LINK up"],
  ["link set LINK master docker0"],
  ["route delete 10.200.0.1/32"],
  ["-6 route flush dev LINK"],
  ["address delete fe80::1/64 dev LINK"],
  ["route replace 10.200.0.1/32 dev docker0 proto 72", "route delete 10.200.0.1/32"],
])("a container's link is repaired after: %s", async (...commands) => {
  for (const command of commands) ip(command.replace("LINK", endpoints[0]?.hostIfname ?? ""));
  await expect.poll(async () => (await reconciler.dryRun()).words, { timeout: 20_000 }).toEqual([]);
});

test("a port loses no connection while other ports change, or while its rule of release 0.10.0 comes and goes", async () => {
  const host = parseIp("192.0.2.1");
  const container = parseIp("192.0.2.3");
  for (const address of [host, container]) run(["ip", "address", "add", address, "dev", "lo"]);
  const kernel = openKernel();
  onTestFinished(() => kernel.close());
  const table = new OwnTable(kernel, coreTables.packets);
  const port: PublishedPort = { protocol: "tcp", hostPort: 8080, ip: container, port: 80 };
  const tableWith = (...others: readonly PublishedPort[]) =>
    nodeTable({ self: { underlay: [], vxlanPort: 4789 }, networks: [], published: [...others, port] });
  const previous = [
    ...tableWith().filter((object) => !/published4|hairpins4/.test(JSON.stringify(object))),
    rule("publish_local", match("==", field("tcp", "dport"), 8080), {
      dnat: { family: "ip", addr: container, port: 80 },
    }),
  ];
  const load = async (objects: readonly NftObject[]) =>
    expect(await table.load(table.design({ objects }, () => objects))).toEqual([]);
  await table.refresh();
  await load(previous);
  const script = `
    const connect = () => net.connect(8080, "${host}").on("error", ({ code }) => console.log(code));
    const again = () => connect().on("data", function () { process.stdout.write("."); this.resetAndDestroy(); }).on("close", again);
    net.createServer((c) => c.on("error", () => {}).resume().write("x")).listen(80, "${container}", () => {
      const lasting = connect().resume().on("close", () => console.log("cut"));
      setInterval(() => lasting.write("x"), 5);
      again();
    });`;
  const client = new Background([process.execPath, "-e", script]);
  onTestFinished(async () => void (await client.killHard()));
  const others = [
    { ...port, hostPort: 8081, port: 81 },
    { ...port, hostIp: container, port: 81 },
  ];
  for (let round = 0; round < 5; round++)
    for (const objects of [tableWith(), tableWith(...others), tableWith(), previous]) {
      await load(objects);
      const { length } = client.stdout;
      await waitFor("further connections", () => client.stdout.length > length + 1 || undefined);
    }
  expect(client.stdout.replaceAll(".", "")).toBe("");
});

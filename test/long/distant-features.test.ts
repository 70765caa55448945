/** The features of the production fabric work across NAT and 100 ms, and its clients learn all servers there. */
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import type { LinkStatus } from "../../control/index.ts";
import { everyFeatureOptions, testEveryFeature } from "../e2e/every-feature.ts";
import { ready } from "../lab/command.ts";
import { sites } from "../lab/distant-lab.ts";
import type { Host } from "../lab/host.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";
import { openThreeProviders, type ThreeProviders } from "../lab/three-providers.ts";

let fabric: ThreeProviders;
const polling = { interval: 1000, timeout: 120_000 };

beforeAll(async () => {
  fabric = await openThreeProviders({
    ...everyFeatureOptions,
    server: ["--public-range", "198.51.100.50-198.51.100.60"],
  });
}, 300_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabric.cluster.fabric.logs())));
afterAll(() => fabric?.cluster.dispose());

const row = (host: Host, name: string) => componentsOf(host).find((each) => each.name === name);
const status = () => askApi<FabricStatus>(fabric.hosts.s3, "status/fabric");
const at = (address: string | undefined) => `${address}:8502`;

test("each node learns the servers at addresses that work from its site, and the status is complete", async () => {
  const { s2, s3, n1, n2 } = fabric.hosts;
  const learned = (host: Host) => () => row(host, "known servers")?.details?.["learned"];
  await expect.poll(learned(n1), polling).toEqual([s3.publicAddress, s2.publicAddress].map(at));
  await expect.poll(learned(n2), polling).toEqual([s2.address, s3.publicAddress].map(at));
  await expect.poll(status, polling).toMatchObject({ problems: [], unobserved: [] });
});

testEveryFeature(() => fabric.cluster, "n1", []);

test("a server's DNS names that server by its private address, and the others by their public ones", async () => {
  const { cluster, hosts } = fabric;
  const masters = cluster.fabric.servers.map(
    (each) => (each !== hosts.s2 && each.publicAddress) || each.address,
  );
  await cluster.resolves("master.mesos", masters, [hosts.s2]);
});

test("the status names a node and a linked datacenter that reach one server, until the port is open", async () => {
  const { lab, cluster, hosts } = fabric;
  const { s1, s2, s3, n1 } = hosts;
  const other = lab.addHost("dc2", sites.office);
  const gateway = lab.gatewayOf(n1);
  const closed = `ip daddr { ${s2.publicAddress}, ${s3.publicAddress} } tcp dport 8502 reject with tcp reset`;
  gateway.run([
    "nft",
    `table ip outbound { chain out { type filter hook forward priority 0; ${closed}; }; }`,
  ]);
  await ready(other.start(other.heddle("up", "--datacenter", "dc2", "--data-dir", other.dataDir, "--json")));
  const { token } = cluster.fabric.ask(s1, "token", "create", "--datacenter", "dc2") as { token: string };
  other.run(other.heddle("link", "add", "dc1", "--server", at(s1.publicAddress), "--token", token));
  await cluster.fabric.startAgent(
    lab.addHost("n3", sites.office),
    "--wireguard-go",
    "--upstream",
    "192.0.2.1",
  );
  const problemsOfOther = () => askApi<FabricStatus>(other, "status/fabric").problems;
  await expect.poll(problemsOfOther, polling).toMatchObject([{ code: "link-one-server" }]);
  const named = (code: string, summary: RegExp) => ({ code, summary: expect.stringMatching(summary) });
  await expect
    .poll(() => status().problems.toSorted((a, b) => a.summary.localeCompare(b.summary)), polling)
    .toMatchObject([
      named("node-one-server", /^node n3 reaches only one server/),
      named("server-unreachable", /^server s2 .* node n1 cannot connect/),
      named("server-unreachable", /^server s3 .* node n1 cannot connect/),
    ]);

  gateway.run(["nft", "delete table ip outbound"]);
  await expect.poll(problemsOfOther, polling).toEqual([]);
  await expect.poll(() => status().problems, polling).toEqual([]);
  expect(askApi<LinkStatus[]>(other, "links")).toMatchObject([
    { learnedServers: [s3.publicAddress, s2.publicAddress].map(at) },
  ]);
}, 400_000);

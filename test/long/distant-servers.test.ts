/** Three servers at three providers, two of which have the same private address behind their NAT. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ServerList } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";

let lab: DistantLab;
let cluster: ProductionCluster;
let [s1, s2, s3, n1] = [] as unknown as [Host, Host, Host, Host];

beforeAll(async () => {
  lab = new DistantLab();
  const hosts = { s1: sites.cloud, s2: sites.twin, s3: sites.hosting, n1: sites.office };
  cluster = await openProduction({ lab, hosts });
  [s1, s2, s3, n1] = cluster.hosts as [Host, Host, Host, Host];
}, 300_000);
afterAll(() => cluster?.dispose());

const connects = (from: Host, to: string | undefined, port: number) =>
  from.tryRun(["timeout", "3", "bash", "-c", `exec 3<>/dev/tcp/${to}/${port}`]).status === 0;

test("the members of etcd have the public addresses", () => {
  expect(s1.address).toBe(s2.address);
  const { servers, problems } = askApi<ServerList>(s2, "servers");
  expect(servers.map(({ name, state, role, etcd }) => [name, state, role, etcd?.address])).toEqual(
    [s1, s2, s3].map(({ name, publicAddress }) => [name, "present", "voter", publicAddress]),
  );
  expect(problems).toEqual([]);
});

test("the ports of etcd admit only the servers, also after a reload of the firewall", async () => {
  for (const port of [8504, 8505]) {
    expect(connects(s2, s3.publicAddress, port)).toBe(true);
    expect(connects(n1, s3.publicAddress, port)).toBe(false);
  }
  s1.run(["nft", "delete", "table", "inet", "heddle_etcd"]);
  await waitFor("the filter to return", () => !connects(n1, s1.publicAddress, 8504), 30_000);
  expect(connects(s3, s1.publicAddress, 8504)).toBe(true);
});

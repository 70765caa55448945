/**
 * Hosts whose Docker Engine has the nftables backend (`--firewall-backend=nftables`, Docker 29). Its rules
 * are reproduced here, as moby's nftabler makes them for one bridge network: tables of its own, jumps by the
 * bridge's name, and no DOCKER-USER. Packets of the fabric match none of them, and Heddle adds nothing to
 * Docker's tables, which Docker would undo.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Host } from "../lab/host.ts";
import { type Member, TestCluster } from "../lab/test-cluster.ts";

const table = `
table ip docker-bridges {
  map filter-forward-in-jumps { type ifname : verdict; elements = { "docker0" : jump filter-forward-in__docker0 }; }
  map filter-forward-out-jumps { type ifname : verdict; elements = { "docker0" : jump filter-forward-out__docker0 }; }
  chain filter-FORWARD {
    type filter hook forward priority filter; policy accept;
    oifname vmap @filter-forward-in-jumps
    iifname vmap @filter-forward-out-jumps
  }
  chain filter-forward-in__docker0 {
    ct state established,related counter accept
    iifname "docker0" counter accept
    counter drop
  }
  chain filter-forward-out__docker0 {
    ct state established,related counter accept
    counter accept
  }
  chain raw-PREROUTING {
    type filter hook prerouting priority raw; policy accept;
    ip daddr 172.17.0.2 iifname != { "docker0" } counter drop
  }
}
`;

let cluster: TestCluster;
let members: Member[] = [];

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  for (const host of cluster.hosts) host.run(["nft", "-f", "-"], { input: table });
  for (const host of cluster.hosts)
    members = [...members, await cluster.attach(host), await cluster.attach(host)];
});
afterAll(() => cluster?.dispose());

function dockersRules(host: Host): string {
  return host.run(["nft", "--stateless", "list", "table", "ip", "docker-bridges"]);
}

test("containers of the fabric reach each other and the outside beside Docker's nftables rules", async () => {
  const [first] = members;
  const others = members.slice(1).map(({ ipv4 }) => ipv4);
  const outside = cluster.host("h2").address;
  for (const address of [...others, outside])
    await expect.poll(() => first?.container.run(["ping", "-c1", "-W1", address])).toContain("1 received");
  for (const host of cluster.hosts) expect(dockersRules(host)).not.toContain("hd");
});

import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { tenantLabel } from "../../../base/tenancy/index.ts";
import { desiredOf, readFabricView } from "../../../daemon/agent/dataplane/fabric-view.ts";
import { defineNetwork } from "../../../ipam/index.ts";
import { nodeTable } from "../../../overlay/nft/ruleset.ts";
import { nodesPrefix, tenantOpenings } from "../../../registry/index.ts";
import { floorOf } from "./floor.ts";

function viewOf(networks: number, areTenants = true) {
  const records = Array.from({ length: networks }, (_, i) => {
    const labels = areTenants ? { [tenantLabel]: `t${i}` } : {};
    const pools = [{ cidr: `10.${i}.0.0/16` }, { cidr: `fd00:${i}::/64` }];
    return [`ipam/networks/t${i}`, defineNetwork({ name: `t${i}`, pools, labels }, 0)] as const;
  });
  const nodes = [1, 2].map((i) => {
    const address = `192.0.2.${i}`;
    return [
      `${nodesPrefix}h${i}`,
      { name: `h${i}`, address, fabric: { underlay: [address], vxlanPort: 4789 } },
    ] as const;
  });
  const block = ["ipam/blocks/1", { node: "h1", network: "t0", cidr: "10.0.0.0/26" }] as const;
  return readFabricView(new Map<string, unknown>([...records, ...nodes, block]));
}

function tableOf(networks: number, areTenants: boolean) {
  const self = { name: "h1", underlay: [parseIp("192.0.2.1")], vxlanPort: 4789 };
  return nodeTable(desiredOf(viewOf(networks, areTenants), self as never, []));
}

const port = (ip: string, hostPort: number) =>
  ({ protocol: "tcp", hostPort, ip: parseIp(ip), port: 80 }) as const;

test("floorOf() closes every address of every machine, and opens its API and the ports of local tenants", () => {
  const ports = [port("10.0.1.1", 8080), port("10.1.1.1", 8081)];
  const floor = floorOf({
    self: "h1",
    ownApi: undefined,
    view: viewOf(2),
    hosts: new Map([
      ["h1", [parseIp("172.17.0.1")]],
      ["h2", ["172.17.0.1", "fd99::2"].map(parseIp)],
    ]),
    openings: new Map([["h2", { api: { port: 443 }, ports }]]),
    servers: [parseIp("192.0.2.2"), parseIp("192.0.2.9")],
  });
  expect(floor).toEqual({
    machines: ["192.0.2.1", "172.17.0.1", "192.0.2.2", "fd99::2", "192.0.2.9"],
    apis: [
      { ip: "192.0.2.2", port: 443 },
      { ip: "fd99::2", port: 443 },
      { ip: "192.0.2.9", port: 8501 },
    ],
    remotePorts: [{ node: "h2", addresses: ["192.0.2.2", "fd99::2"], ports: [ports[0]] }],
  });
});

test("ports on loopback are not published, and invalid tags are skipped", () => {
  const local = { ...port("10.0.1.1", 80), hostIp: parseIp("127.0.0.1") };
  expect(tenantOpenings.records("h1", { api: { ip: local.hostIp, port: 8501 }, ports: [local] })).toEqual([]);
  const tags = ["https 0", "tcp 70000 10.0.1.1 80", "gre 1 10.0.1.1 80", "tcp 1 10.0.1.1 80 fd99::2", ""];
  const service = { node: "h1", kind: "container", tags };
  expect(tenantOpenings.read([{ service }]).get("h1")).toEqual({ api: undefined, ports: [] });
});

test("the ruleset of a tenant denies the metadata addresses of both families", () => {
  const sets = JSON.stringify(tableOf(1, true).filter(({ set }) => Object(set).name?.startsWith("denied")));
  for (const address of ["169.254.0.0", "100.100.100.200", "168.63.129.16", "fd00:ec2::", "fd20:ce::254"])
    expect(sets).toContain(`"${address}"`);
});

test("a further tenant costs no more rules, chains and sets than a further plain network", () => {
  const growth = (areTenants: boolean) => tableOf(200, areTenants).length - tableOf(1, areTenants).length;
  expect(growth(true)).toBe(growth(false));
});

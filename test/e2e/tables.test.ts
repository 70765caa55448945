/**
 * Changes, takes over, flushes and purges each of Heddle's nftables tables while a container floods the node and another
 * container. A new table fails the first test until it has a sample here.
 */
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { purgeParts } from "../../daemon/agent/node/purge.ts";
import { portTables } from "../../daemon/server/replication/member/port-table.ts";
import { serviceElements } from "../../features/addresses/kernel/service/elements.ts";
import { balancingTables } from "../../features/addresses/kernel/service/table.ts";
import { agentParts } from "../../features/agent-parts.ts";
import { crowdedTable } from "../../features/conntrack/kernel/crowded-table.ts";
import { endedTable } from "../../features/conntrack/kernel/ended-table.ts";
import { redirectTable } from "../../features/consul-move/agent/redirect-table.ts";
import { ownDnsTable } from "../../features/docker/own-dns/table.ts";
import { offerTable } from "../../features/fast-path/kernel/table.ts";
import { routerFilter } from "../../features/peers/agent/router-filter.ts";
import { FilterDesigner } from "../../features/policy/kernel/design-filter.ts";
import { filterTables } from "../../features/policy/kernel/filter-parts.ts";
import { readFilters } from "../../host/firewalls/filter/read-filters.ts";
import { readUnknownRules, systemHost } from "../../host/index.ts";
import { openKernel } from "../../kernel/index.ts";
import { coreTables, type FabricNetwork, type Table, TableKeeper, tablePath } from "../../overlay/index.ts";
import { nodeTable } from "../../overlay/nft/ruleset.ts";
import { frameTable } from "../../overlay/nft/segment.ts";
import { jsonNotation, tablesOf } from "../../overlay/tables/json-notation.ts";
import { labelSelector } from "../../policy/index.ts";
import { suiteDirectory } from "../fixtures/directory.ts";
import { canonicalTable } from "../fixtures/nft-objects.ts";
import { ownTables } from "../fixtures/nft-tables.ts";
import { Background, run } from "../lab/command.ts";
import { requireSandbox } from "../world.ts";

requireSandbox();

const kernel = openKernel();
const directory = suiteDirectory();
const pool = parseCidr("10.1.0.0/24");
const otherPool = parseCidr("10.0.0.0/24");
const web = parseIp("10.1.0.1");
const db = parseIp("10.1.0.2");
const node = parseIp("192.0.2.1");
const service = parseIp("240.72.0.1");
const sh = (script: string) => run(["sh", "-ec", script]);

interface Sample {
  /** Returns one of two forms of the tables. Both admit `web` to UDP port 81 of the target. */
  readonly tables: (isOdd: boolean) => readonly Table[];
  /** Default: `db`. */
  readonly target?: string;
  /** Both forms refuse port 80. */
  readonly refuses?: true;
  /** The target does not exist without the table. */
  readonly translates?: true;
  readonly isJson?: true;
}

function network(name: string, pools = [pool], backend: FabricNetwork["backend"] = "vxlan"): FabricNetwork {
  return { name, pools, backend, masquerade: true, policy: "isolated" };
}

function policyTables(last: number, hasSegment: boolean): readonly Table[] {
  const endpoints = labelSelector([{ key: "app", operator: "In", values: ["web"] }]);
  const rule = {
    peers: [{ kind: "endpoints", endpoints }],
    ports: [{ protocol: "udp", first: 81, last }],
  } as const;
  return filterTables(
    new FilterDesigner().design({
      policies: [{ name: "db", network: "a", endpoints: [], ingress: [rule] }],
      networks: [{ name: "a", pools: [pool], hasSegment }],
      endpoints: [{ network: "a", ips: [db], labels: {}, ...(hasSegment && { port: "hddb" }) }],
      remoteMembers: () => [web],
    }).table,
  );
}

function serviceTables(length: number): readonly Table[] {
  const targets = Array.from({ length }, (_, i) => ({
    key: `${i}`,
    addresses: [db],
    ports: [[81, 81] as const],
    weight: 1,
  }));
  const elements = serviceElements({ addresses: [service], isSticky: false, targets });
  const place = { ranges: [parseCidr("240.72.0.0/16")], pools: [pool], fabric: [] };
  return balancingTables(place, new Map([["db", { elements }]]), elements.chains);
}

const samples: Readonly<Record<string, Sample>> = {
  "the node": {
    isJson: true,
    tables: (isOdd) =>
      tablesOf(
        coreTables.packets,
        nodeTable({
          self: { underlay: [], vxlanPort: 4789 },
          networks: [network("b"), ...(isOdd ? [network("a", [otherPool])] : [])],
          published: isOdd ? [] : [{ protocol: "tcp", hostPort: 80, ip: db, port: 80 }],
        }),
      ),
  },
  "layer-2 networks": {
    isJson: true,
    tables: (isOdd) =>
      tablesOf(
        coreTables.frames,
        frameTable([network("a", [pool], "bridge")], isOdd ? { leaseLeftMs: 600_000 } : {}),
      ),
  },
  policies: { refuses: true, tables: (isOdd) => policyTables(isOdd ? 81 : 82, false) },
  "policies of layer-2 networks": { refuses: true, tables: (isOdd) => policyTables(isOdd ? 81 : 82, true) },
  "service addresses": { target: service, translates: true, tables: (isOdd) => serviceTables(isOdd ? 1 : 3) },
  "the fast path": {
    tables: (isOdd) => [offerTable({ others: isOdd ? ["eth0"] : [], exceptedContainers: [] }, 300)],
  },
  "ended flows": { tables: () => [endedTable] },
  "a crowded conntrack table": {
    tables: (isOdd) => [
      crowdedTable([{ direction: isOdd ? "from" : "to", ranges: [otherPool] }], { pools: [pool], nodes: [] }),
    ],
  },
  "containers with their own DNS": { tables: () => [ownDnsTable(["db", "a-long-alias.example.org"])] },
  peers: {
    tables: (isOdd) => [
      routerFilter(
        "hdweb",
        { pools: isOdd ? [pool] : [pool, otherPool], serviceRanges: [], closed: [] },
        isOdd ? [{ addresses: [web], atMs: Date.UTC(2200, 0) }] : [],
      ),
    ],
  },
  "a move from Consul": {
    target: node,
    tables: (isOdd) => [
      redirectTable({ http: [{ ip: node, port: 8500 }], dns: [], spare: [18_500] }, isOdd ? "new" : "all"),
    ],
  },
  etcd: {
    target: node,
    tables: (isOdd) =>
      portTables({ admitted: [web], shortcuts: isOdd ? { "198.51.100.2": db } : {}, own: node }),
  },
};

function keeperOf({ tables, isJson }: Sample): TableKeeper {
  return new TableKeeper({ kernel, tables: tables(false), ...(isJson && { notation: jsonNotation }) });
}

beforeAll(() => {
  sh(`sysctl -qw net.ipv4.ip_forward=1; ip netns add web; ip link set lo up; ip address add ${node} dev lo
    ip link add hdweb type veth peer name eth0 netns web; ip link add hddb type veth peer name sink
    for link in hdweb hddb sink; do ip link set $link address 02:00:00:00:00:01 arp off up; done
    ip -n web link set eth0 address 02:00:00:00:00:01 arp off up
    ip -n web address add ${web}/32 dev eth0; ip -n web route add default dev eth0
    ip route add ${web} dev hdweb; ip route add ${db} dev hddb`);
});
beforeEach(() => void sh("nft flush ruleset"));
afterAll(() => kernel.close());

/** Each packet is dropped before conntrack keeps it, so each is new. */
async function underFlood({ target = db, refuses }: Sample, change: () => Promise<void>) {
  sh(`nft 'add table ip tally; delete table ip tally; table ip tally {
    chain before { type filter hook prerouting priority -500; udp dport 81 counter; }
    chain after { udp dport 81 counter; udp dport 80 counter; drop; }
    chain onward { type filter hook forward priority 2147483647; goto after; }
    chain inward { type filter hook input priority 2147483647; goto after; }
  }'`);
  const counts = () =>
    [...sh("nft list table ip tally").matchAll(/packets (\d+)/g)].map(([, n]) => Number(n));
  const ports = `exec 3>/dev/udp/${target}/81 4>/dev/${refuses ? `udp/${target}/80` : "null"}`;
  const flood = new Background([
    "nsenter",
    "--net=/run/netns/web",
    "bash",
    "-c",
    `${ports}; while ((SECONDS < 300)); do echo >&3; echo >&4; done`,
  ]);
  try {
    await vi.waitFor(() => expect(counts()[1]).toBeGreaterThan(0));
    await change();
  } finally {
    await flood.killHard();
  }
  const [sent = 0, passed = 0, leaked] = counts();
  return { lost: sent - passed, leaked };
}

async function listed(tables: readonly Table[]) {
  const listings = await Promise.all(tables.map(({ family, name }) => kernel.nftTable(family, name)));
  return {
    handles: listings.map((objects) => objects?.[0]),
    contents: listings.map((objects = []) => canonicalTable(objects)),
  };
}

test("every declared table has a sample", () => {
  const sampled = Object.values(samples).flatMap(({ tables }) => tables(false).map(tablePath));
  expect(new Set(sampled)).toEqual(new Set(ownTables.map(tablePath)));
});

test.each(Object.entries(samples))(
  "the table for %s loses no packet in changes, restarts and repairs",
  async (_, sample) => {
    const tables = sample.tables(false);
    let keeper = keeperOf(sample);
    await keeper.apply(tables);
    const fresh = await listed(tables);
    const changes = async () => {
      for (const isRestart of [false, false, true, true, true]) {
        if (isRestart) keeper = keeperOf(sample);
        await keeper.apply(sample.tables(true));
        if (isRestart) keeper = keeperOf(sample);
        await keeper.apply(tables);
      }
    };
    expect(await underFlood(sample, changes)).toEqual({ lost: 0, leaked: 0 });
    expect(await listed(tables)).toEqual(fresh);

    keeper.follow(systemClock, undefined, 0);
    const damage = (verb: string) =>
      underFlood(sample, async () => {
        run(["nft", tables.map((table) => `${verb} table ${tablePath(table)}`).join("; ")]);
        await vi.waitFor(async () => expect((await listed(tables)).contents).toEqual(fresh.contents));
      });
    const { lost } = await damage("flush");
    if (!sample.translates) expect(lost).toBe(0);
    // The deletion itself can lose packets.
    await damage("delete");
    await keeper.close();
    expect(keeper.recordingProblem).toBeUndefined();
  },
);

test("no table counts as a firewall of the host, and a purge spares an operator's table with a similar name", async () => {
  for (const sample of Object.values(samples)) await keeperOf(sample).apply(sample.tables(false));
  expect(await readFilters(systemHost())).toEqual({ filters: [], unread: [] });
  sh(
    "nft 'table inet heddle_mine { chain c { type filter hook forward priority 0; meta length 99 drop; }; }'",
  );
  const { rules } = await readUnknownRules(systemHost(), { ownTables, tunnelPort: undefined, harmless: [] });
  expect(rules.map(({ what }) => what)).toEqual([expect.stringContaining("inet heddle_mine")]);

  const parts = agentParts.map(({ purge: _purge, ...part }) => part);
  const purge = (isDryRun: boolean) =>
    purgeParts(parts, kernel, { dataDir: directory, runDir: directory, isDryRun });
  const steps = await purge(true);
  expect(steps).toContain("nft delete table inet heddle_policy");
  expect(await purge(false)).toEqual(steps);
  // The reconciler and the server remove their own.
  const left = [...Object.values(coreTables).map(tablePath), "inet heddle_mine"].map(
    (path) => `table ${path}`,
  );
  expect(sh("nft list tables").trim().split("\n").sort()).toEqual(left.sort());
});

/** The CPU time of one operation of each feature, at a usual size and at ten times that. */
import { run } from "../lab/command.ts";
import { addresses, aliases, checks, httpChecks, instances, tenantChecks } from "./growth/agent-parts.ts";
import { bgp, wireguard } from "./growth/core-parts.ts";
import { kubernetes } from "./growth/kubernetes-part.ts";
import { containers, federation, peers } from "./growth/network-parts.ts";
import { catalog, queries, sessions, tenants, tokens } from "./growth/server-parts.ts";
import { measurePart } from "./growth/workload.ts";
import { loadCore } from "./kv-servers.ts";
import { chosenNames, type OwnOptions } from "./options.ts";
import { type BenchResult, type BenchRow, machine } from "./result.ts";

const parts = {
  checks,
  http_checks: httpChecks,
  aliases,
  tenant_checks: tenantChecks,
  addresses,
  instances,
  catalog,
  tokens,
  sessions,
  queries,
  tenants,
  peers,
  containers,
  federation,
  kubernetes,
  wireguard,
  bgp,
};

export async function measureGrowth(options: OwnOptions): Promise<BenchResult> {
  run(["taskset", "--all-tasks", "--cpu-list", "--pid", loadCore, String(process.pid)]);
  for (const command of [
    "link add eth0 up type veth peer name uplink",
    "link set uplink up",
    "address add 192.0.2.1/24 dev eth0",
    "route add default via 192.0.2.254",
  ])
    run(["ip", ...command.split(" ")]);
  const rows: BenchRow[] = [];
  for (const name of chosenNames(options, "parts", Object.keys(parts) as (keyof typeof parts)[]))
    rows.push(...(await measurePart(name, parts[name], options["profile-dir"])));
  return { bench: "growth", machine: machine(), rows };
}

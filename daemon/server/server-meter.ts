/** Metrics of a server: its store, the catalog, the connected agents and the address pools. */
import { X509Certificate } from "node:crypto";
import {
  type AuthorityBackend,
  counter,
  type FabricBackend,
  gauge,
  type Measured,
  type Metric,
} from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { ControlServer } from "../../control/index.ts";
import type { Registry } from "../../registry/index.ts";
import type { StoreTimes } from "./timed-store.ts";

export interface MeasuredServer {
  readonly datacenter: string;
  readonly clock: Clock;
  readonly registry: Pick<Registry, "status" | "serviceNames" | "checksInState">;
  readonly control: Pick<ControlServer, "status">;
  readonly fabric: Pick<FabricBackend, "poolUse">;
  readonly authorities: Pick<AuthorityBackend, "authorities">;
  readonly singletons: { readonly working: boolean };
  readonly store: StoreTimes;
}

/** Pools and certificates are read from the store. If it does not answer in time, their metrics have no values. */
const storeWithinMs = 2000;

export async function serverMetrics(server: MeasuredServer): Promise<readonly Metric[]> {
  const { datacenter, registry, control, singletons, store } = server;
  const { following, lastContactMs, nodes, services, checks, keys, waiters, damaged } = registry.status();
  const { sessions, gate } = control.status();
  const here = (value: number) => [{ value, labels: { datacenter } }];
  return [
    gauge("consul.state.nodes", "Nodes of the catalog", here(nodes)),
    gauge("consul.state.services", "Names of services in the catalog", here(registry.serviceNames().size)),
    gauge("consul.state.service_instances", "Instances of services in the catalog", here(services)),
    gauge("consul.state.kv_entries", "Keys of the key/value store", here(keys)),
    gauge("consul.rpc.queries_blocking", "Requests that wait for a change", waiters),
    gauge(
      "consul.server.isLeader",
      "1 on the server that runs the background jobs",
      Number(singletons.working),
    ),
    gauge("heddle.catalog.checks", "Checks of the catalog", checks),
    gauge(
      "heddle.catalog.checks.critical",
      "Critical checks of the catalog, also those of nodes that are down",
      registry.checksInState("critical").length,
    ),
    gauge("heddle.catalog.damaged", "Records of the store that cannot be read", damaged),
    gauge("heddle.agents", "Connected agents", sessions),
    counter(
      "heddle.agents.refused.total",
      "Connections of agents closed because of a limit",
      gate.turnedAway,
    ),
    gauge(
      "heddle.store.silence.seconds",
      "Time since the store answered; 0 while it is connected",
      following ? 0 : lastContactMs / 1000,
    ),
    store.read(),
    ...(await storedMetrics(server)),
  ];
}

async function storedMetrics({ fabric, authorities, clock }: MeasuredServer): Promise<readonly Metric[]> {
  const late = new AbortController();
  const tooLate = clock.sleep(storeWithinMs, late.signal).then(noValues, noValues);
  const inTime = <T>(read: Promise<readonly T[]>) => Promise.race([read.catch(noValues), tooLate]);
  const [pools, expiries] = await Promise.all([
    inTime(fabric.poolUse(undefined)),
    inTime(authorities.authorities().then((known) => expiryOf(known, clock.wallMs()))),
  ]);
  late.abort();
  const byPool = (read: (use: (typeof pools)[number]) => bigint) =>
    pools.map((use) => ({ value: Number(read(use)), labels: { network: use.network, pool: use.pool } }));
  return [
    gauge(
      "heddle.pool.addresses",
      "Assignable addresses of a pool",
      byPool(({ size }) => BigInt(size)),
    ),
    gauge(
      "heddle.pool.addresses.free",
      "Addresses of a pool that no node has claimed",
      byPool(({ size, addressesClaimed }) => BigInt(size) - BigInt(addressesClaimed)),
    ),
    gauge(
      "heddle.pool.addresses.used",
      "Addresses of a pool that the nodes report as in use",
      byPool(({ used }) => BigInt(used)),
    ),
    gauge("consul.mesh.active-root-ca.expiry", "Seconds until the fabric's CA certificate expires", expiries),
  ];
}

function expiryOf(
  { authorities }: Awaited<ReturnType<AuthorityBackend["authorities"]>>,
  nowMs: number,
): readonly Measured<number>[] {
  return authorities
    .filter(({ signs }) => signs)
    .map(({ certificate }) => ({
      value: (Date.parse(new X509Certificate(certificate).validTo) - nowMs) / 1000,
    }));
}

function noValues(): readonly [] {
  return [];
}

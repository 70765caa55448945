/**
 * Keeps the floor of this node current, and publishes the node's own openings for the others.
 *
 * Cost: the floor is computed again only after a change of the fabric or of another node's records. A container without
 * published ports causes no work.
 */
import { isDeepStrictEqual } from "node:util";
import { cidrContains, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { type ControlClient, isSocket, splitHostPort, type ViewHandle } from "../../../control/index.ts";
import type { Dataplane, FabricView } from "../../../daemon/agent/index.ts";
import type { NodeDesired, TenantFloor } from "../../../overlay/index.ts";
import { countPorts } from "../../../plugins/index.ts";
import { type Openings, type ServiceRecord, tenantOpenings } from "../../../registry/index.ts";
import { furtherAddresses } from "../../egress-names/further-addresses.ts";
import { floorLimits, floorOf } from "./floor.ts";

export interface NodeFloorOptions {
  readonly node: string;
  /** The address on which this node serves the HTTPS API. */
  readonly https: { readonly ip: Ip; readonly port: number } | undefined;
  readonly clock: Clock;
  readonly connection: {
    readonly client: Pick<ControlClient, "subscribe">;
    fabricServers(): readonly string[];
    recordsChanged(): void;
  };
  readonly dataplane: Pick<Dataplane, "view" | "tenants" | "apply" | "republish">;
}

export class NodeFloor {
  records: readonly ServiceRecord[];
  report: Readonly<Record<string, unknown>> = {};
  /** The state that the kernel has. */
  applied: NodeDesired | undefined;
  readonly #options: NodeFloorOptions;
  readonly #views: readonly ViewHandle[];
  readonly #api: Openings["api"];
  #known: { readonly view: FabricView; readonly servers: string; readonly floor: TenantFloor } | undefined;
  #ready: Promise<unknown> | undefined;

  constructor(options: NodeFloorOptions) {
    const { node, https, connection, dataplane } = options;
    this.#options = options;
    this.#api = https && (https.ip === "0.0.0.0" || https.ip === "::" ? { port: https.port } : https);
    this.records = tenantOpenings.records(node, { api: this.#api, ports: [] });
    this.#views = [furtherAddresses, tenantOpenings].map(({ view }) => connection.client.subscribe(view));
    for (const view of this.#views)
      view.onChange(() => {
        const before = this.#known?.floor;
        this.#known = undefined;
        if (!isDeepStrictEqual(before, this.#floor())) dataplane.apply();
      });
  }

  /** Resolves when the packet filter has the floor for this address of a tenant. */
  async admit(ip: Ip, tenant: string): Promise<void> {
    const { clock, dataplane } = this.#options;
    const known = () => Promise.allSettled(this.#views.map((view) => view.whenReady()));
    this.#ready ??= waitAtMost(clock, floorLimits.machinesWaitMs, known());
    await this.#ready;
    const { networks = [], floor } = this.applied ?? {};
    const hasPool = networks.some(
      (network) => network.tenant === tenant && network.pools.some((pool) => cidrContains(pool, ip)),
    );
    if (!hasPool || String(floor?.machines) !== String(this.#floor().machines)) await dataplane.republish();
  }

  desired(state: NodeDesired): NodeDesired {
    this.#publish(state);
    return { ...state, floor: this.#floor() };
  }

  #publish({ published = [] }: NodeDesired): void {
    const { node, connection, dataplane } = this.#options;
    const byTenant = Map.groupBy(published, ({ ip }) => dataplane.tenants.ofAddress(ip));
    byTenant.delete(undefined);
    const counts = [...byTenant].map(([tenant, ports]) => [tenant, countPorts(ports)]);
    this.report = counts.length > 0 ? { "tenant-ports": Object.fromEntries(counts) } : {};
    // Other nodes would reach the container that has taken the port of the API.
    const isTaken = published.some(
      ({ protocol, hostPort }) => protocol === "tcp" && hostPort === this.#api?.port,
    );
    const ports = [...byTenant.values()].flat();
    const records = tenantOpenings.records(node, { api: isTaken ? undefined : this.#api, ports });
    if (isDeepStrictEqual(records, this.records)) return;
    this.records = records;
    connection.recordsChanged();
  }

  #floor(): TenantFloor {
    const { node, connection, dataplane } = this.#options;
    const { view } = dataplane;
    const servers = connection.fabricServers();
    if (this.#known?.view === view && this.#known.servers === servers.join()) return this.#known.floor;
    const [hosts = [], openings = []] = this.#views.map(({ items }) => items.values());
    const facts = {
      self: node,
      ownApi: this.#api,
      view,
      hosts: furtherAddresses.read(hosts),
      openings: tenantOpenings.read(openings),
      servers: servers.flatMap(ipOfServer),
    };
    this.#known = { view, servers: servers.join(), floor: floorOf(facts) };
    return this.#known.floor;
  }
}

function ipOfServer(address: string): readonly Ip[] {
  const host = isSocket(address) ? "" : splitHostPort(address).host;
  return isIp(host) ? [parseIp(host)] : [];
}

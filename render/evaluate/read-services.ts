/**
 * Answers `service` and `services` for this datacenter and linked ones. Without a healthy instance the last ones stay, but only
 * while they are registered, because another container may get the address of a deregistered one. Those of an unreachable
 * datacenter stay too, so that changes elsewhere are still rendered.
 */
import { isIP } from "node:net";
import { FabricError } from "../../base/errors/index.ts";
import type { Instance, Service, ServiceOptions, Status } from "../author.ts";
import { type FederatedQuery, queryId } from "../fabric/query.ts";
import type { InstanceItem } from "../fabric/view.ts";
import { renderLimits } from "../limits.ts";
import { compare, type FabricData, type Reads } from "./reads.ts";

/** Instances in any state; undefined while they are loading. */
type Items = readonly InstanceItem[] | "unreachable" | undefined;

export class ServiceReader {
  readonly #data: FabricData;
  readonly #reads: Reads;
  readonly #federated = new Set<string>();

  constructor(data: FabricData, reads: Reads) {
    this.#data = data;
    this.#reads = reads;
  }

  /** @throws RENDER_NO_SERVER */
  service(name: string, options: ServiceOptions): readonly Instance[] {
    const items = this.#items(name, options);
    if (!items) return [];
    const current = items === "unreachable" ? [] : items;
    const instances = this.#healthy(name, items, options);
    if (instances) return instances;
    if (current.some((item) => isSelected(item, name, options)))
      throw new FabricError(
        "RENDER_NO_SERVER",
        `list the servers of ${name}: none of its instances has a usable address and a port; register one with both`,
      );
    const tagged = options.tag === undefined ? "" : ` with tag ${options.tag}`;
    this.#miss(`a healthy instance of service ${name}${tagged}`, items, options);
    return [];
  }

  services(options: ServiceOptions): readonly Service[] {
    const items = this.#items(undefined, options);
    if (!items) return [];
    const id = lastId(undefined, options);
    const current = items === "unreachable" ? [] : items;
    const byName = Map.groupBy(current, ({ name }) => name.toLowerCase());
    // A service that lost the tag was withdrawn; one whose instances are critical or unreachable was not.
    const listed: readonly Pick<Service, "name" | "tags">[] =
      items === "unreachable" && !options.allowNone
        ? (this.#data.last[id] ?? []).map(({ service, tags }) => ({ name: service, tags }))
        : current.filter((item) => hasTag(item, options));
    const services = [...Map.groupBy(listed, ({ name }) => name.toLowerCase())].map(
      ([lower, each]): Service => {
        const name = each[0]?.name ?? lower;
        const tags = [...new Set(each.flatMap((item) => item.tags))].toSorted();
        const own = items === "unreachable" ? items : (byName.get(lower) ?? []);
        return { name, tags, instances: this.#healthy(name, own, options) ?? [] };
      },
    );
    const found = services.filter(({ instances }) => options.allowNone || instances.length > 0);
    if (found.length === 0 && !this.#data.last[id])
      this.#miss("a service with a healthy instance", items, options);
    if (!options.allowNone)
      this.#reads.last[id] = options.datacenter ? found.flatMap(({ instances }) => instances) : [];
    return found.toSorted((a, b) => compare(a.name, b.name));
  }

  /** Without a name, returns the instances of all services. */
  #items(name: string | undefined, { datacenter }: ServiceOptions): Items {
    if (!datacenter) return this.#local(name);
    const known = this.#reads.datacenters();
    if (!known) return undefined;
    const found = known.find((each) => each.toLowerCase() === datacenter.toLowerCase());
    if (found === known[0]) return this.#local(name);
    // An unreachable datacenter is read as well, so that its return is noticed.
    const items = found === undefined ? undefined : this.#exported(name, found);
    if (found !== undefined && !this.#data.unreachable?.has(found)) return items;
    this.#reads.unreachable.add(datacenter);
    return "unreachable";
  }

  #local(name: string | undefined): Items {
    return name === undefined
      ? this.#reads.view<InstanceItem>({ kind: "services" }, "the services")
      : this.#reads.view<InstanceItem>({ kind: "service", name }, `the instances of service ${name}`);
  }

  /** @throws RENDER_MODULE_FAILED */
  #exported(service: string | undefined, datacenter: string): readonly InstanceItem[] | undefined {
    const what = `the services of datacenter ${datacenter}`;
    if (service === undefined) {
      const names = this.#reads.view<string>({ kind: "linked", datacenter }, what);
      const distinct = new Set(names?.map((name) => name.toLowerCase()));
      return names && [...distinct].flatMap((name) => this.#exported(name, datacenter) ?? []);
    }
    const query: FederatedQuery = { kind: "linked", datacenter, service };
    const { linkedServicesMax: max } = renderLimits;
    if (this.#federated.add(queryId(query)).size <= max) return this.#reads.view(query, what);
    throw new FabricError(
      "RENDER_MODULE_FAILED",
      `read ${what}: a module can follow ${max} services of other datacenters; read fewer, by name`,
    );
  }

  /** Returns the healthy instances, else the last ones that remain. Returns undefined if the files never had one. */
  #healthy(
    name: string,
    items: NonNullable<Items>,
    options: ServiceOptions,
  ): readonly Instance[] | undefined {
    const selected = items === "unreachable" ? [] : items.filter((item) => isSelected(item, name, options));
    const instances = usableInstances(selected, options, this.#reads).map(instanceOf).toSorted(byAddress);
    if (options.allowNone) return instances;
    const id = lastId(name, options);
    const last = this.#data.last[id];
    const found = instances.length > 0 ? instances : last && stillRegistered(last, items);
    if (!found) return undefined;
    this.#reads.last[id] = found;
    const title = options.datacenter ? `${name}@${options.datacenter}` : name;
    if (found.length === 0) this.#reads.warnings.add(`service ${title} has no instance left`);
    else if (instances.length === 0) this.#reads.kept.add(title);
    return found;
  }

  #miss(what: string, items: Items, { allowNone, datacenter }: ServiceOptions): void {
    if (allowNone) return;
    const { missing } = this.#reads;
    if (items === "unreachable") missing.add(`a working link to datacenter ${datacenter}`);
    else
      missing.add(
        datacenter ? `${what} in datacenter ${datacenter} (links show only exported services)` : what,
      );
  }
}

/** The addresses of a host name are not compared, because `resolve` has replaced the name by them. */
function stillRegistered(last: readonly Instance[], items: NonNullable<Items>): readonly Instance[] {
  if (items === "unreachable") return last;
  const keyOf = ({ node, id, port }: Instance | InstanceItem) => JSON.stringify([node, id, port]);
  const addresses = new Map(items.map((item) => [keyOf(item), item.address]));
  return last.filter((instance) => {
    const address = addresses.get(keyOf(instance));
    return address === instance.address || (address !== undefined && isIP(address) === 0);
  });
}

function lastId(name: string | undefined, options: ServiceOptions): string {
  const { tag, status = healthy, datacenter, usable, resolve } = options;
  return JSON.stringify([name?.toLowerCase(), tag, status, datacenter, usable, resolve]);
}

/** States in which DNS returns an instance, too. */
const healthy: readonly Status[] = ["passing", "warning"];

function hasTag({ tags }: InstanceItem, { tag }: ServiceOptions): boolean {
  return tag === undefined || tags.includes(tag);
}

function isSelected(item: InstanceItem, name: string, options: ServiceOptions): boolean {
  if (item.name.toLowerCase() !== name.toLowerCase()) return false;
  return hasTag(item, options) && (options.status ?? healthy).includes(item.status);
}

function instanceOf(item: InstanceItem): Instance {
  const { id, name, node, address, port, ports = [], tags, meta, weights, status } = item;
  return {
    id,
    service: name,
    node,
    address,
    port,
    tags,
    meta,
    status,
    hostPort: `${address.includes(":") ? `[${address}]` : address}:${port}`,
    ports: Object.fromEntries(ports.map((each) => [each.name, each.port])),
    weight: status === "critical" ? 0 : weights[status],
  };
}

function byAddress(a: Instance, b: Instance): number {
  return compare(a.address, b.address) || a.port - b.port || compare(a.node, b.node) || compare(a.id, b.id);
}

/**
 * Applies the options `usable` and `resolve` to the instances of a service. Any team can register an instance that no load
 * balancer accepts, so such an instance is left out with a warning and does not stop the files of all services.
 */
function usableInstances(
  items: readonly InstanceItem[],
  { usable, resolve }: ServiceOptions,
  reads: Reads,
): readonly InstanceItem[] {
  return items.flatMap((item) => {
    const { id, name, node, address, port } = item;
    const leftOut = (why: string) => {
      reads.warnings.add(
        `instance ${JSON.stringify(id)} of service ${name} on node ${node} is left out: ${why}`,
      );
      return [];
    };
    const isAddress = isIP(address) > 0 && !address.includes("%");
    if (usable && port === 0) return leftOut("it has no port");
    if (isAddress || !(usable || resolve)) return [item];
    if (!/^\w[\w.-]*$/.test(address))
      return leftOut(`${JSON.stringify(address)} is not an address or host name`);
    if (!resolve) return [item];
    const { hostNamesMax } = renderLimits;
    if (!reads.hosts.has(address) && reads.hosts.size >= hostNamesMax)
      return leftOut(`more than ${hostNamesMax} host names are in use`);
    reads.hosts.add(address);
    const found = reads.view<string>({ kind: "host", name: address }, `the addresses of ${address}`) ?? [];
    if (found.length === 0) return leftOut(`${address} does not resolve`);
    return found.map((each) => ({ ...item, address: each }));
  });
}

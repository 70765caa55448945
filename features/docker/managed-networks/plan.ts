/**
 * Decides which Docker networks the agent creates and removes for the networks with the setting `docker`. Pure.
 *
 * Always holds:
 * - Only a network with `managedLabel` is removed, and only while no container is in it, running or stopped.
 * - Nothing is removed on the word of a view that may be out of date.
 * - A network that works is replaced only to gain an address family, because Docker has no network of that name meanwhile.
 *   A further pool of a known family needs no change: the IPAM driver assigns addresses from all pools.
 */
import { type Cidr, cidrFamily, cidrOverlaps, type Family } from "../../../base/addr/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { someOf } from "../../../base/text/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { driverName } from "../driver/docker-driver.ts";
import { createOption, networkOption } from "../driver/network-options.ts";
import type { ListedContainer } from "../engine/listed-container.ts";
import type { EngineNetwork } from "../engine/network.ts";

/** Marks the Docker networks that an agent has created. Released. */
export const managedLabel = "heddle.managed";
/** The first major version that creates a network without IPv4. */
const ipv6OnlySince = 28;
const code = "docker-network-missing";

export interface DesiredNetwork {
  readonly name: string;
  readonly subnets: readonly Cidr[];
  readonly isInternal: boolean;
}

export interface Observed {
  readonly networks: readonly EngineNetwork[];
  readonly containers: readonly ListedContainer[];
  readonly dockerVersion: string;
  /** Returns the fabric network behind a Docker network, if the driver's journal has it; "" for one of an earlier owner. */
  readonly fabricNetworkOf: (id: string) => string | undefined;
  /** The names that this agent has managed. Another agent of the host may use the same engine. */
  readonly ownNames: readonly string[];
  /** True if a server has confirmed the view, and still sends its changes. */
  readonly isCurrent: boolean;
}

export interface NetworkPlan {
  /** To be removed first, because a replacement takes the same name. */
  readonly remove: EngineNetwork[];
  readonly create: DesiredNetwork[];
  readonly problems: Problem[];
  /** The desired networks that have one of these problems. */
  readonly lacking: string[];
  /** Removals that wait for the end of containers, in words. */
  readonly remarks: string[];
  /** True if a removal waits for a current view. */
  isPostponed: boolean;
}

export function desiredNetwork({ name, pools, policy }: NetworkRecord, hasIpv6: boolean): DesiredNetwork {
  const subnets = pools.map(({ cidr }) => cidr).filter((cidr) => hasIpv6 || cidrFamily(cidr) === 4);
  return { name, subnets, isInternal: policy === "internal" };
}

export function isManaged({ driver, labels }: EngineNetwork): boolean {
  return driver === driverName && labels?.[managedLabel] === "true";
}

/** The body of `POST /networks/create`. The network's name is no option of the IPAM driver, so nodes take whole blocks. */
export function creationBody(
  { name, subnets, isInternal }: DesiredNetwork,
  options: Readonly<Record<string, string>> = {},
): object {
  return {
    Name: name,
    // Before Docker 25, an engine otherwise accepts a second network of the same name.
    CheckDuplicate: true,
    Driver: driverName,
    Internal: isInternal,
    EnableIPv4: hasFamily(subnets, 4),
    EnableIPv6: hasFamily(subnets, 6),
    IPAM: { Driver: driverName, Config: subnets.map((Subnet) => ({ Subnet })) },
    Options: { [networkOption]: name, [createOption]: "false", ...options },
    Labels: { [managedLabel]: "true" },
  };
}

export function planNetworks(desired: readonly DesiredNetwork[], observed: Observed): NetworkPlan {
  const plan: NetworkPlan = {
    remove: [],
    create: [],
    problems: [],
    lacking: [],
    remarks: [],
    isPostponed: false,
  };
  /** Plans the removal if it is safe now, and returns true then. */
  const retire = (network: EngineNetwork, onUsed: (containers: readonly string[]) => void) => {
    const users = containersIn(network, observed.containers).map(({ name }) => name);
    if (!observed.isCurrent) plan.isPostponed = true;
    else if (users.length > 0) onUsed(users.sort());
    else plan.remove.push(network);
    return plan.remove.includes(network);
  };
  const create = (network: DesiredNetwork) => {
    const problem = versionProblem(network, observed) ?? overlapProblem(network, observed);
    if (problem) plan.problems.push(problem);
    else plan.create.push(network);
  };
  const byName = Map.groupBy(observed.networks, ({ name }) => name);
  for (const wanted of desired) {
    const { name } = wanted;
    const problemsBefore = plan.problems.length;
    const present = byName.get(name) ?? [];
    const isUsable = ({ id }: EngineNetwork) => observed.fabricNetworkOf(id) === name;
    const [own] = present.filter(isManaged);
    const other = present.find((each) => !isManaged(each) && !isUsable(each));
    if (other) plan.problems.push({ code, facts: { kind: "nameTaken", name, isOfSwarm: other.isOfSwarm } });
    else if (present.length === 0) create(wanted);
    else if (own && (!isUsable(own) || !fits(own, wanted))) {
      if (retire(own, (users) => plan.problems.push({ code, facts: { kind: "outdated", name, users } })))
        create(wanted);
    } else if (own && lacksFamily(own, wanted)) {
      const remark = (users: readonly string[]) =>
        `${name} gets its new address family after the removal of ${someOf(users)}`;
      if (retire(own, (users) => plan.remarks.push(remark(users)))) create(wanted);
    }
    if (plan.problems.length > problemsBefore) plan.lacking.push(name);
  }
  const names = new Set(desired.map(({ name }) => name));
  for (const network of observed.networks.filter(isManaged)) {
    const { name = "" } = network;
    if (!names.has(name) && observed.ownNames.includes(name))
      retire(network, (users) => plan.remarks.push(`${name} stays until the removal of ${someOf(users)}`));
  }
  return plan;
}

/** A container that has never run may know its network by name only. */
export function containersIn({ id, name }: EngineNetwork, containers: readonly ListedContainer[]) {
  const isNamed = (key: string) => key === id || key === name || key === id.slice(0, 12);
  return containers.filter(({ networks }) => networks.some(({ keys }) => keys.some(isNamed)));
}

function hasFamily(subnets: readonly Cidr[], family: Family): boolean {
  return subnets.some((cidr) => cidrFamily(cidr) === family);
}

/** False if the Docker network was made for an earlier network of the same name. */
function fits({ subnets = [], isInternal }: EngineNetwork, wanted: DesiredNetwork): boolean {
  return Boolean(isInternal) === wanted.isInternal && subnets.every((cidr) => wanted.subnets.includes(cidr));
}

export function lacksFamily({ subnets = [] }: EngineNetwork, wanted: DesiredNetwork): boolean {
  return wanted.subnets.some((cidr) => !hasFamily(subnets, cidrFamily(cidr)));
}

function versionProblem({ name, subnets }: DesiredNetwork, { dockerVersion }: Observed): Problem | undefined {
  const isOld = Number.parseInt(dockerVersion, 10) < ipv6OnlySince;
  if (hasFamily(subnets, 4) || (subnets.length > 0 && !isOld)) return undefined;
  return { code, facts: { kind: "noIpv4", name, since: subnets.length > 0 ? ipv6OnlySince : undefined } };
}

/** Docker compares only the subnets of one IPAM driver, so it would accept the overlap. */
export function overlapProblem(
  { name, subnets }: DesiredNetwork,
  { networks }: Pick<Observed, "networks">,
): Problem | undefined {
  for (const other of networks.filter(({ ipamDriver }) => ipamDriver !== driverName)) {
    const clash = other.subnets?.find((cidr) => subnets.some((own) => cidrOverlaps(own, cidr)));
    if (clash) return { code: "docker-subnet-taken", facts: { name, clash, other } };
  }
  return undefined;
}

/**
 * Names the containers that behave differently across hosts than on one plain Docker host, for reasons that lie in the
 * engine. Each difference is a row of a table in docs/guides/compose.md. One that loses names
 * or traffic is a problem, and any other is a remark. A container's label can accept either. Pure.
 */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { familyOf, type Ip } from "../../base/addr/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import { composeLabels, swarmLabels } from "../../registry/index.ts";
import { isMadeName } from "./driver/network-options.ts";
import { hasOwnDns } from "./engine-dns/other-resolvers.ts";
import { isInSwarm } from "./own-dns/docker-names.ts";
import { acceptLabel, type DifferenceKind, differenceWords } from "./problems-differences.ts";
import { type Attachment, type ContainerFacts, isIpv6Only } from "./registrar/facts.ts";

/** These versions omit the conversion of an address from an IPAM plugin (moby, libnetwork/endpoint.go, getEtcHostsAddrs). */
const mapsHostnames = /^(28\.|29\.0\.)/;

export interface Surroundings {
  readonly engine: { readonly dockerVersion: string };
  readonly spansHosts: (network: string) => boolean;
  readonly published: () => readonly PublishedPort[];
  /** Returns the addresses of other hosts that have the name, as far as they are known without waiting. */
  readonly elsewhere: (name: string, network: string, project: string | undefined) => readonly Ip[];
  /** Returns a public name for which the client with this address has got containers. */
  readonly hiddenAt: (ip: Ip) => string | undefined;
  /** Returns the values of `-o` of a Docker network. */
  readonly optionsOf: (dockerNetwork: string) => Readonly<Record<string, string>>;
  /** Returns the containers that Heddle should answer before Docker, and cannot. */
  readonly undiverted: () => readonly ContainerFacts[];
  readonly hasPublicIpv6: () => boolean;
  /** Returns true if Heddle is the name server of the whole engine. */
  readonly isEngineDns: () => boolean;
  /** Returns true for a Docker network of Compose that names no network of the fabric. */
  readonly isUnnamed: (dockerNetwork: string) => boolean;
  /** Returns the names of a container's interfaces, if the agent can see them. */
  readonly interfacesOf: (container: ContainerFacts) => readonly string[] | undefined;
}

type Containers = readonly ContainerFacts[];

interface Difference {
  readonly kind: DifferenceKind;
  readonly containers: Containers;
  readonly isProblem?: boolean;
  readonly show?: (container: ContainerFacts) => string;
}

const optionPrefix = "com.docker.network.";
const sourceOptions = /^host_ipv[46]$/;
/** The driver follows or refuses these (features/docker/driver/bridge-options.ts), or they only repeat Docker's flags. */
const handledOptions =
  /^(driver\.mtu|enable_ipv[46]|bridge\.(host_binding_ipv4|enable_ip_masquerade|enable_icc|inhibit_ipv4|gateway_mode_ipv[46]|trusted_host_interfaces))$/;

/** In the order of the status. */
const rules: readonly ((containers: Containers, surroundings: Surroundings) => Difference)[] = [
  foreignNetwork,
  unnamedNetwork,
  mappedHostname,
  localReplicas,
  publicName,
  ipv6Only,
  interfaceName,
  ownDns,
  hostGateway,
  outgoingAddress,
  ignoredOption,
  dockerPort,
  ipv6Clients,
  ipv6Port,
];

export function differenceRows(containers: Containers, surroundings: Surroundings): ComponentStatus[] {
  const found = rules.flatMap((rule) => {
    const difference = rule(containers, surroundings);
    const { kind, isProblem = false, show = ({ name }) => name } = difference;
    const id = kind === "foreign-network" ? "unnamed-network" : kind;
    const names = difference.containers
      .filter((each) => !accepts(each, id))
      .map(show)
      .toSorted();
    const hasTasks = difference.containers.some(({ labels }) => labels[swarmLabels.service] !== undefined);
    const facts = { kind, id, names, hasTasks, dockerVersion: surroundings.engine.dockerVersion };
    return names.length > 0 ? [{ facts, isProblem, ...differenceWords(facts) }] : [];
  });
  if (found.length === 0) return [];
  const problems = found
    .filter(({ isProblem }) => isProblem)
    .map(({ facts }): Problem => ({ code: "docker-difference", facts }));
  const remarks = found
    .filter(({ isProblem }) => !isProblem)
    .map(({ what, facts, cure }) => `${what}: ${someOf(facts.names)}; ${cure}`);
  const differences = found.map(({ facts: { id, names }, what, cure, isProblem }) => ({
    id,
    what,
    cure,
    isProblem,
    containers: someOf(names, 100),
  }));
  const row = statusRow("docker differences", problems, { details: { differences } });
  return [{ ...row, summary: [row.summary, ...remarks].filter(Boolean).join(". Also, ") }];
}

function accepts({ labels }: ContainerFacts, id: string): boolean {
  return labels[acceptLabel]?.split(",").some((each) => each.trim() === id) ?? false;
}

function spreadAmong(containers: Containers, { spansHosts }: Surroundings): Containers {
  return containers.filter(({ attachments }) => attachments.some(({ network }) => spansHosts(network)));
}

function foreignNetwork(containers: Containers, surroundings: Surroundings): Difference {
  return {
    kind: "foreign-network",
    ...chosenBySubnet(containers, surroundings, seemsForeign),
    isProblem: true,
  };
}

function unnamedNetwork(containers: Containers, surroundings: Surroundings): Difference {
  return {
    kind: "unnamed-network",
    ...chosenBySubnet(containers, surroundings, (each) => !seemsForeign(each)),
  };
}

function chosenBySubnet(
  containers: Containers,
  { isUnnamed }: Surroundings,
  counts: (attachment: Attachment) => boolean,
): Omit<Difference, "kind"> {
  const joined = ({ attachments }: ContainerFacts) =>
    attachments
      .filter((each) => isUnnamed(each.dockerNetwork ?? "") && counts(each))
      .map((each) => each.network);
  return {
    containers: containers.filter((each) => joined(each).length > 0),
    show: (each) => `${each.name} in ${joined(each).join(" and ")}`,
  };
}

/** Compose calls a network `PROJECT_KEY`. The name that the file meant is lost, so only a resemblance shows a right choice. */
function seemsForeign({ network, dockerNetwork = "" }: Attachment): boolean {
  const words = (name: string) => `-${name.toLowerCase().replaceAll(/[_.]/g, "-")}-`;
  return !isMadeName(network) && !words(dockerNetwork.replace(/_default$/, "")).includes(words(network));
}

function mappedHostname(containers: Containers, { engine }: Surroundings): Difference {
  return {
    kind: "mapped-hostname",
    containers: mapsHostnames.test(engine.dockerVersion)
      ? containers.filter(({ attachments }) => attachments.length > 0)
      : [],
  };
}

function localReplicas(containers: Containers, surroundings: Surroundings): Difference {
  const { elsewhere } = surroundings;
  const hasReplicaElsewhere = ({ labels, attachments }: ContainerFacts) => {
    const service = labels[composeLabels.service]?.toLowerCase();
    const project = labels[composeLabels.project];
    return service && attachments.some(({ network }) => elsewhere(service, network, project).length > 0);
  };
  return {
    kind: "local-replicas",
    containers: spreadAmong(containers, surroundings).filter(hasReplicaElsewhere),
  };
}

function publicName(containers: Containers, { hiddenAt }: Surroundings): Difference {
  const hiddenFrom = (each: ContainerFacts) => addressesOf(each).flatMap((ip) => hiddenAt(ip) ?? []);
  return {
    kind: "public-name",
    containers: containers.filter((each) => hiddenFrom(each).length > 0),
    show: (each) => `${each.name} (${someOf(hiddenFrom(each))})`,
  };
}

function ipv6Only(containers: Containers, surroundings: Surroundings): Difference {
  const spread = spreadAmong(containers, surroundings);
  const asksHeddle = (each: ContainerFacts) => (each.dns ? !hasOwnDns(each) : surroundings.isEngineDns());
  return {
    kind: "ipv6-only",
    containers: containers.filter((each) => isIpv6Only(each) && (spread.includes(each) || asksHeddle(each))),
    isProblem: true,
  };
}

function interfaceName(containers: Containers, { interfacesOf }: Surroundings): Difference {
  return {
    kind: "interface-name",
    containers: containers.filter((each) =>
      each.attachments.some(({ ifname }) => ifname && interfacesOf(each)?.includes(ifname) === false),
    ),
  };
}

function ownDns(containers: Containers, surroundings: Surroundings): Difference {
  const ids = new Set(surroundings.undiverted().map(({ id }) => id));
  const spread = spreadAmong(containers, surroundings);
  return {
    kind: "own-dns",
    containers: containers.filter(
      (each) => ids.has(each.id) && (spread.includes(each) || isInSwarm(each)) && !isIpv6Only(each),
    ),
    isProblem: true,
  };
}

function hostGateway(containers: Containers, surroundings: Surroundings): Difference {
  return {
    kind: "host-gateway",
    containers: spreadAmong(containers, surroundings).filter(
      ({ hasHostGateway, task }) => hasHostGateway && !task,
    ),
    isProblem: true,
  };
}

function outgoingAddress(containers: Containers, surroundings: Surroundings): Difference {
  return {
    ...withOptions(containers, surroundings, (key) => sourceOptions.test(key)),
    kind: "outgoing-address",
    isProblem: true,
  };
}

function ignoredOption(containers: Containers, surroundings: Surroundings): Difference {
  return {
    ...withOptions(containers, surroundings, (key) => !handledOptions.test(key) && !sourceOptions.test(key)),
    kind: "ignored-option",
  };
}

/** @param counts gets the key of an option without Docker's prefix */
function withOptions(
  containers: Containers,
  { optionsOf }: Surroundings,
  counts: (key: string) => boolean,
): Pick<Difference, "containers" | "show"> {
  const keysOf = ({ attachments }: ContainerFacts) =>
    attachments
      .flatMap(({ dockerNetwork = "" }) => Object.entries(optionsOf(dockerNetwork)))
      .flatMap(([key, value]) => (value === "" ? [] : key))
      .filter((key) => key.startsWith(optionPrefix) && counts(key.slice(optionPrefix.length)));
  return {
    containers: containers.filter((each) => keysOf(each).length > 0),
    show: (each) => `${each.name} (${someOf([...new Set(keysOf(each))])})`,
  };
}

function dockerPort(containers: Containers, surroundings: Surroundings): Difference {
  const portsOf = portFinder(surroundings);
  return {
    kind: "docker-port",
    containers: containers.filter((each) => portsOf(each).length > 0),
    show: (each) => `${each.name} (${someOf(portTexts(portsOf(each), hasIpv6(each)), 10)})`,
  };
}

function ipv6Clients(containers: Containers, surroundings: Surroundings): Difference {
  const portsOf = portFinder(surroundings);
  const withoutIpv6 = containers.filter((each) => missesIpv6(each, portsOf(each)));
  return {
    kind: "ipv6-clients",
    containers: withoutIpv6,
    // Nearly every host has some IPv6 address, but clients come by a public one.
    isProblem: withoutIpv6.length > 0 && surroundings.hasPublicIpv6(),
  };
}

function ipv6Port(containers: Containers): Difference {
  return { kind: "ipv6-port", containers: containers.filter(hasRefusedPort), isProblem: true };
}

function portFinder({ published }: Surroundings): (container: ContainerFacts) => readonly PublishedPort[] {
  const portsAt = Map.groupBy(published(), ({ ip }) => ip);
  return (container) => addressesOf(container).flatMap((ip) => portsAt.get(ip) ?? []);
}

function missesIpv6({ portSettings = [] }: ContainerFacts, ports: readonly PublishedPort[]): boolean {
  const forIpv4 = new Set(portSettings.flatMap(({ port, hostIp }) => (hostIp === "0.0.0.0" ? port : [])));
  return (
    ports.every(({ ip }) => familyOf(ip) === 4) &&
    ports.some(({ hostIp, port, protocol }) => hostIp === undefined && !forIpv4.has(`${port}/${protocol}`))
  );
}

function addressesOf({ attachments }: ContainerFacts): readonly Ip[] {
  return attachments.flatMap(({ addresses }) => addresses);
}

function hasIpv6(container: ContainerFacts): boolean {
  return addressesOf(container).some((ip) => familyOf(ip) === 6);
}

/** The driver no longer starts such a container, but one may still run. The ports in `published` are those of one of Docker's bridges. */
function hasRefusedPort(container: ContainerFacts): boolean {
  const { portSettings, attachments, hasGateway, published } = container;
  if (!portSettings?.some(({ hostIp }) => hostIp && familyOf(hostIp) === 6)) return false;
  return hasGateway === true && attachments.length > 0 && published.length === 0 && !hasIpv6(container);
}

/** As Compose writes them. A wildcard is shown if it leaves out one of the container's families. */
function portTexts(ports: readonly PublishedPort[], isDualStack: boolean): readonly string[] {
  const byText = Map.groupBy(ports, ({ hostIp, hostPort, port, protocol }) => {
    const address = hostIp?.includes(":") ? `[${hostIp}]` : hostIp;
    return `${address ? `${address}:` : ""}${hostPort}:${port}/${protocol}`;
  });
  return [...byText].map(([text, [first, second]]) => {
    if (!isDualStack || !first || second || first.hostIp) return text;
    return `${familyOf(first.ip) === 4 ? "0.0.0.0" : "[::]"}:${text}`;
  });
}

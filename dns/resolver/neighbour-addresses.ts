/**
 * Finds the containers that a container means by a name without one of our domains, such as `db`, `db.shop` or
 * `s3.example.org`. The rules are those of Docker's resolver (moby, libnetwork/sandbox.go, ResolveName), which applies them
 * to the containers of its own host. It does not know `tasks.db`, which therefore gives those of all hosts, as in Swarm.
 *
 * A name that the client's project has or claims, in any of its networks, never leads to another project. The name of a Swarm's
 * service leads to its service address.
 *
 * A form of name that Docker lacks gives way to an outside name (docs/guides/dns.md#names-inside-containers).
 *
 * Cost: a name with a dot is usually an outside name, so it reaches the catalog only if a container has it, or if it ends
 * in the name of one of the client's networks.
 */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import type { CatalogReader } from "../catalog/catalog-reader.ts";
import type { ContainerDirectory, NameHolder } from "../catalog/container-directory.ts";
import { typeNumbers } from "../wire/numbers.ts";
import { existsOutside, type Neighbours, type OutsideLookup } from "./neighbours.ts";

interface Sources {
  readonly neighbours: Neighbours;
  readonly catalog: CatalogReader;
  readonly containers?: ContainerDirectory | undefined;
  readonly datacenter: string;
}

interface NeighbourQuery {
  /** In lower case. */
  readonly name: string;
  readonly type: number;
  /** A container. */
  readonly client: Ip;
  readonly outside: OutsideLookup | undefined;
  /** The result may wait for the names of starting containers. */
  readonly mayWait: boolean;
}

export const tasksPrefix = "tasks.";

/** An alias such as `example.org` hides the addresses of the outside name, but not its other records, such as TXT. */
const { A, AAAA, ANY, HTTPS, MX, SVCB } = typeNumbers;
export const hiddenTypes: ReadonlySet<number> = new Set([A, AAAA, ANY, HTTPS, MX, SVCB]);

/** Containers that a name leads to. */
interface Match {
  readonly ips: readonly Ip[];
  /** The name that they have, without prefix and network. */
  readonly name: string;
  /** Docker's resolver would not know this form of the name, even on one host. */
  readonly isAdded: boolean;
  /** They are the tasks of Swarm's services. */
  readonly areTasks?: boolean;
}

/** Returns no address if the name is foreign. */
export async function neighbourAddresses(
  { neighbours, catalog, containers, datacenter }: Sources,
  { name: whole, type, client, outside, mayWait }: NeighbourQuery,
): Promise<readonly Ip[]> {
  const own = neighbours.networksOf(client);
  const docker = await neighbours.dockerClientAt?.(client);
  const ofDocker = docker?.networks ?? [];
  const networks = [...new Set([...ofDocker.map(({ name }) => name), ...own])];

  // Without a server, one network may be unknown while another has the name.
  const failures: unknown[] = [];
  const searched = new Set<string>();
  const holdersOf = async (name: string, network: string) =>
    (await containers?.holders(name, network.toLowerCase())) ?? [];
  const candidates = async (name: string, among: readonly string[]) => {
    const all: string[] = [];
    for (const network of among)
      if (!name.includes(".") || (await neighbours.hasDottedName?.(network, name))) all.push(network);
    if (docker?.project === undefined || all.length < 2) return all;
    const holders = await Promise.all(all.map((network) => holdersOf(name, network)));
    const ofProject = holders.map((each) => each.filter(({ project }) => project === docker.project));
    const running = all.filter((_, at) => ofProject[at]?.some(({ isClaim }) => !isClaim));
    const claimed = all.filter((_, at) => ofProject[at]?.length);
    return [running, claimed].find(({ length }) => length > 0) ?? all;
  };
  /** A task keeps its own address for a client that can never reach that of its service. */
  const balanced = async (tasks: readonly Ip[], holders: readonly NameHolder[], network: string) => {
    const ips: Ip[] = [];
    const byService = Map.groupBy(tasks, (ip) => holders.find(({ address }) => address === ip)?.balancedAs);
    for (const [service, own] of byService) {
      const stable = (service && (await containers?.stableAddresses?.(service, network, client))) || [];
      const usable = stable.filter((each) => own.some((ip) => familyOf(ip) === familyOf(each)));
      ips.push(...(usable.length > 0 ? usable : own));
    }
    return ips;
  };
  const search = async (
    asked: string,
    among: readonly string[],
    listsTasks: boolean,
  ): Promise<Match | undefined> => {
    const name = docker?.links?.find(({ alias }) => alias === asked)?.name ?? asked;
    const matches: Match[] = [];
    for (const network of await candidates(name, among)) {
      searched.add(network);
      try {
        const found = await catalog.container(name, network.toLowerCase(), datacenter, docker?.project);
        if (found.length === 0) continue;
        const holders = (await holdersOf(name, network)).filter(({ isClaim }) => !isClaim);
        const isAdded = holders.length > 0 && holders.every((each) => each.isAdded);
        const areTasks = holders.some(({ isTask }) => isTask);
        const ips = areTasks && !listsTasks ? await balanced(found, holders, network) : found;
        if (docker && !isAdded) return { ips, name, isAdded, areTasks };
        matches.push({ ips, name, isAdded });
      } catch (error) {
        failures.push(error);
      }
    }
    if (docker || matches.length === 0) return matches[0];
    return { ips: matches.flatMap(({ ips }) => ips), name, isAdded: matches.every(({ isAdded }) => isAdded) };
  };

  const suffixes = [
    ...ofDocker.map(({ name, dockerName }) => ({ network: name, suffix: dockerName, isAdded: false })),
    ...networks
      .filter((network) => !ofDocker.some((each) => each.name === network && each.dockerName === network))
      .map((network) => ({ network, suffix: network, isAdded: docker !== undefined })),
  ];
  const find = async (name: string, listsTasks = false): Promise<Match | undefined> => {
    const match =
      !name.includes(".") || hiddenTypes.has(type) ? await search(name, networks, listsTasks) : undefined;
    if (match) return match;
    for (const { network, suffix, isAdded } of suffixes) {
      if (!name.endsWith(`.${suffix.toLowerCase()}`)) continue;
      const inNetwork = await search(name.slice(0, -suffix.length - 1), [network], listsTasks);
      if (inNetwork) return { ...inNetwork, isAdded: inNetwork.isAdded || isAdded };
    }
    return undefined;
  };
  const findTasks = async (): Promise<Match | undefined> => {
    if (!whole.startsWith(tasksPrefix) || !hiddenTypes.has(type)) return undefined;
    const match = await find(whole.slice(tasksPrefix.length), true);
    return match && { ...match, isAdded: match.isAdded || !match.areTasks };
  };
  const lookUp = async (): Promise<readonly Ip[]> => {
    const match = (await find(whole)) ?? (await findTasks());
    if (!match || (!match.isAdded && hiddenTypes.has(type))) return match?.ips ?? [];
    const verdict = (await outside?.()) ?? "missing";
    if (verdict === "missing") return match.ips;
    if (verdict === "exists" || match.name.includes(".")) return [];
    // Anybody can register `tasks.app` or `db.shop`, and must not get the connections of containers that way.
    neighbours.onHidden?.(client, whole);
    return match.ips;
  };

  let ips = await lookUp();
  if (containers && mayWait && ips.length === 0 && searched.size > 0 && failures.length === 0)
    ips = await containers.whileStarting(whole, [...searched], lookUp, () => existsOutside(outside));
  if (ips.length === 0 && failures.length > 0) throw failures[0];
  return ips;
}

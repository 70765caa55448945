/**
 * Decides whether Heddle answers a name that it has taken before Docker's resolver, which also knows the client's other networks. A
 * name of the client's project never goes to Docker, unless the project has it in such a network, and nobody else has it.
 *
 * As in Docker, the containers on the client's host hide those on other hosts. Their addresses come from the engine, because the catalog
 * needs a server, and may have another host's container before the one that has just started here.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { ContainerDirectory, NameHolder } from "../catalog/container-directory.ts";
import { tasksPrefix } from "./neighbour-addresses.ts";
import type { BeforeDocker, LocalHolder, Neighbours, ReservedName } from "./neighbours.ts";

interface Sources {
  readonly neighbours: Neighbours;
  readonly containers?: ContainerDirectory | undefined;
}

/** Returns undefined if the name is Heddle's only if it leads to a container. @param whole in lower case */
export async function precedesDocker(
  { neighbours, containers }: Sources,
  whole: string,
  client: Ip,
  { rivalsOf, localHolders }: BeforeDocker,
): Promise<ReservedName | false | undefined> {
  const { project, networks = [], links } = (await neighbours.dockerClientAt?.(client)) ?? {};
  const listsTasks = whole.startsWith(tasksPrefix);
  const asked = listsTasks ? whole.slice(tasksPrefix.length) : whole;
  const named = networks.find(({ dockerName }) => asked.endsWith(`.${dockerName.toLowerCase()}`));
  const name = named ? asked.slice(0, -named.dockerName.length - 1) : asked;
  const rivals = rivalsOf(asked);
  const searched = named ? [named] : networks;
  const linked = links?.find(({ alias }) => alias === name)?.name;
  const local = project === undefined || listsTasks ? [] : localHolders(linked ?? name);
  const onHost = (isChosen: (holder: LocalHolder) => boolean) =>
    searched
      .map(({ name }) =>
        local.flatMap((each) => (each.network === name && isChosen(each) ? each.addresses : [])),
      )
      .find(({ length }) => length > 0);
  const ownOnHost = onHost((each) => each.project === project);
  if (ownOnHost && rivals.own.length === 0) return { ips: ownOnHost };
  // Docker already knows a starting container of another project.
  if (project !== undefined && rivals.own.length > 0)
    for (const each of networks) await containers?.localStarts(each.name);
  const holders: NameHolder[] = [];
  for (const { name: network } of searched)
    if (!name.includes(".") || (await neighbours.hasDottedName?.(network, name)))
      holders.push(...((await containers?.holders(name, network.toLowerCase())) ?? []));
  const own = holders.filter((each) => project !== undefined && each.project === project);
  const running = own.filter(({ isClaim }) => !isClaim);
  const isShared = holders.length > own.length || onHost((each) => each.project !== project) !== undefined;
  // Only Docker knows the order in which it searches Heddle's networks and the others.
  if (rivals.own.length > 0 && !running.some(({ isTask }) => isTask || listsTasks))
    return (
      project !== undefined &&
      !rivals.isInOverlay &&
      (isShared || rivals.others !== "none") && { ips: rivals.own }
    );
  // Docker lacks `PROJECT-SERVICE`, and `tasks.NAME` for other containers. An outside name wins over these.
  if (running.length > 0)
    return running.some(({ isTask, isAdded }) => (listsTasks ? isTask : !isAdded)) ? {} : undefined;
  if (rivals.isInOverlay) return false;
  if (own.length > 0)
    return rivals.others === "plain" && !isShared
      ? false
      : { ips: onHost((each) => each.project === undefined) };
  if (rivals.others !== "none") return false;
  const ips = onHost(() => true);
  return ips || holders.some(({ isTask }) => isTask) ? { ips } : undefined;
}

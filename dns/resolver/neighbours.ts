/**
 * Finds the containers that a container means by a name without one of our domains, such as `db`, `db.shop` or
 * `s3.example.org`. The rules are those of Docker's resolver (moby, libnetwork/sandbox.go, ResolveName), which applies them
 * to the containers of its own host. It does not know `tasks.db`, which therefore gives those of all hosts, as in Swarm.
 *
 * Cost: a name with a dot is usually an outside name, so it reaches the catalog only if a container has it, or if it ends
 * in the name of one of the client's networks.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { CatalogReader, MaybePromise } from "../catalog/catalog-reader.ts";
import type { ContainerDirectory } from "../catalog/container-directory.ts";
import type { Question } from "../wire/message.ts";
import { typeNumbers } from "../wire/numbers.ts";

export interface DockerClient {
  /** Its Compose project, whose containers hide others of the same name. */
  readonly project?: string | undefined;
  /** In the order in which Docker searches them. */
  readonly networks?: readonly { readonly name: string; readonly dockerName: string }[];
  /** The aliases of `--link`, in lower case. */
  readonly links?: readonly { readonly alias: string; readonly name: string }[];
}

export interface Neighbours {
  /** Returns the networks of a client; none unless it is a container. */
  networksOf(client: Ip): readonly string[];
  dockerClientAt?(client: Ip): MaybePromise<DockerClient | undefined>;
  /** Returns true if a container of the network has this name with a dot. */
  hasDottedName?(network: string, name: string): MaybePromise<boolean>;
}

interface Sources {
  readonly neighbours: Neighbours;
  readonly catalog: CatalogReader;
  readonly containers?: ContainerDirectory | undefined;
  readonly datacenter: string;
}

export const tasksPrefix = "tasks.";

/** An alias such as `example.org` hides the addresses of the outside name, but not its other records, such as TXT. */
const { A, AAAA, ANY, HTTPS, MX, SVCB } = typeNumbers;
const hiddenTypes: ReadonlySet<number> = new Set([A, AAAA, ANY, HTTPS, MX, SVCB]);

/** Returns no address if the name is foreign. @param whole the question's name, in lower case */
export async function neighbourAddresses(
  { neighbours, catalog, containers, datacenter }: Sources,
  whole: string,
  { type }: Question,
  client: Ip,
): Promise<readonly Ip[]> {
  const own = neighbours.networksOf(client);
  if (own.length === 0) return [];
  const docker = await neighbours.dockerClientAt?.(client);
  const ofDocker = docker?.networks ?? [];
  const networks = [...new Set([...ofDocker.map(({ name }) => name), ...own])];

  // Without a server, one network may be unknown while another has the name.
  const failures: unknown[] = [];
  const searched = new Set<string>();
  const search = async (asked: string, among: readonly string[]) => {
    const name = docker?.links?.find(({ alias }) => alias === asked)?.name ?? asked;
    const ips: Ip[] = [];
    for (const network of among) {
      if (name.includes(".") && !(await neighbours.hasDottedName?.(network, name))) continue;
      searched.add(network);
      try {
        ips.push(...(await catalog.container(name, network.toLowerCase(), datacenter, docker?.project)));
      } catch (error) {
        failures.push(error);
      }
      if (docker && ips.length > 0) break;
    }
    return ips;
  };

  const find = async (name: string) => {
    const ips = !name.includes(".") || hiddenTypes.has(type) ? await search(name, networks) : [];
    for (const network of networks) {
      const dockerNames = ofDocker
        .filter((each) => each.name === network)
        .map(({ dockerName }) => dockerName);
      for (const suffix of [network, ...dockerNames].map((each) => `.${each.toLowerCase()}`))
        if (ips.length === 0 && name.endsWith(suffix))
          ips.push(...(await search(name.slice(0, -suffix.length), [network])));
    }
    return ips;
  };
  const lookUp = async (): Promise<readonly Ip[]> => {
    const ips = await find(whole);
    const meansTasks = ips.length === 0 && whole.startsWith(tasksPrefix) && hiddenTypes.has(type);
    return meansTasks ? find(whole.slice(tasksPrefix.length)) : ips;
  };

  let ips = await lookUp();
  if (containers && ips.length === 0 && searched.size > 0 && failures.length === 0)
    ips = await containers.whileStarting(whole, [...searched], lookUp);
  if (ips.length === 0 && failures.length > 0) throw failures[0];
  return ips;
}

/** The facts that the resolver needs about a client that is a container: its networks, and its names without Heddle. */
import type { Ip } from "../../base/addr/index.ts";
import type { MaybePromise } from "../catalog/catalog-reader.ts";

export interface DockerClient {
  /** Its Compose project or its stack, whose containers hide others of the same name. */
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
  /** Returns the search domains of a client, in lower case. Never rejects. */
  searchDomainsOf?(client: Ip): Promise<readonly string[]>;
  /** Called when a client gets containers for a name that is also a public one. */
  onHidden?(client: Ip, name: string): void;
}

/** The holders of a name in the client's networks that are not Heddle's. */
export interface Rivals {
  /** The client's stack has the name in an overlay, where only Docker knows its addresses. */
  readonly isInOverlay: boolean;
  /** The addresses of this host's containers of the client's project. */
  readonly own: readonly Ip[];
  /** `plain`: the other containers belong to no project and no Swarm service. */
  readonly others: "none" | "plain" | "foreign";
}

/** A container on the client's host that has a name in one of Heddle's networks. */
export interface LocalHolder {
  readonly network: string;
  readonly project: string | undefined;
  readonly addresses: readonly Ip[];
}

/** A name that only containers may answer, so its query is never forwarded. */
export interface ReservedName {
  /** Absent if the catalog has them. */
  readonly ips?: readonly Ip[] | undefined;
}

/** The circumstances of a query that the agent has taken before Docker's resolver. */
export interface BeforeDocker {
  readonly rivalsOf: (name: string) => Rivals;
  /** Leaves out Swarm's tasks, and the names that Docker lacks. */
  readonly localHolders: (name: string) => readonly LocalHolder[];
  /** The client's own server answers the names in Heddle's domains. */
  readonly hasOwnDomains: boolean;
  /** Docker gets the query if it takes longer to find out whose name it is. */
  readonly waitMs: number;
}

/** The state of a name without Heddle. `public`: it exists, but in a domain that a stranger may own. */
export type OutsideName = "missing" | "exists" | "public";

/** Looks up the name of one query outside. Every call has the same result, and none rejects. */
export type OutsideLookup = () => Promise<OutsideName>;

export async function existsOutside(outside: OutsideLookup | undefined): Promise<boolean> {
  return outside !== undefined && (await outside()) !== "missing";
}

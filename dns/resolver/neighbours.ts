/** The facts that the resolver needs about a client that is a container: its networks, and its names without Heddle. */
import type { Ip } from "../../base/addr/index.ts";
import type { MaybePromise } from "../catalog/catalog-reader.ts";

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
  /** Returns the search domains of a client, in lower case. Never rejects. */
  searchDomainsOf?(client: Ip): Promise<readonly string[]>;
  /** Called when a client gets containers for a name that is also a public one. */
  onHidden?(client: Ip, name: string): void;
}

/** The state of a name without Heddle. `public`: it exists, but in a domain that a stranger may own. */
export type OutsideName = "missing" | "exists" | "public";

/** Looks up the name of one query outside. Every call has the same result, and none rejects. */
export type OutsideLookup = () => Promise<OutsideName>;

export async function existsOutside(outside: OutsideLookup | undefined): Promise<boolean> {
  return outside !== undefined && (await outside()) !== "missing";
}

/**
 * A limit that the owners of clients share: a tenant with all its networks, a network of the operator, or else one address. An
 * owner therefore gains nothing from further containers or networks. If an owner has its share, those of its clients that hold
 * less than half of its average still get spare places, so one container does not take the share from its neighbours.
 */
import { Shares } from "../base/queue/index.ts";
import type { SettledOptions } from "./options.ts";

/** Returns undefined for a client outside of the fabric's networks. */
export type OwnerOf = (client: string) => string | undefined;

export function ownerOf({ networks }: Pick<SettledOptions, "networks">, client: string): string | undefined {
  const tenancy = networks?.tenancy?.();
  const network = tenancy?.networkAt(client);
  // An older network of the operator can have the name of a tenant.
  return tenancy?.ofNetwork(network)?.concat("/") ?? network;
}

export class ClientShares {
  readonly #shares: Shares;
  readonly #ownerOf: OwnerOf | undefined;
  readonly #onLimited: (client: string) => void;
  /** The places of each owner, in total and by client. */
  readonly #owners = new Map<string, { places: number; readonly clients: Map<string, number> }>();

  constructor(max: number, onLimited: (client: string) => void, ownerOf?: OwnerOf) {
    this.#shares = new Shares({ max });
    this.#ownerOf = ownerOf;
    this.#onLimited = onLimited;
  }

  get size(): number {
    return this.#shares.size;
  }

  /** Returns a function that frees the place, or undefined if the client is refused. */
  enter(client: string): (() => void) | undefined {
    const name = this.#ownerOf?.(client) ?? client;
    const owner = this.#owners.get(name) ?? { places: 0, clients: new Map<string, number>() };
    const { clients } = owner;
    const held = clients.get(client) ?? 0;
    if (!this.#shares.enter(name, undefined, held * clients.size * 2 < owner.places)) {
      if (held > 0) this.#onLimited(client);
      return undefined;
    }
    this.#owners.set(name, owner);
    owner.places++;
    clients.set(client, held + 1);
    return () => {
      const left = (clients.get(client) ?? 1) - 1;
      if (left > 0) clients.set(client, left);
      else clients.delete(client);
      if (--owner.places === 0) this.#owners.delete(name);
      this.#shares.leave(name);
    };
  }
}

/**
 * Keeps the stopped containers of one owner out of the next network of the same name. Heddle does not see a stopped container,
 * and a network of Docker or podman finds Heddle's by its name. So the journal records whose containers have used each of them.
 * A runtime removes a network only together with its containers, and gives the next one another ID. CNI has no such ID.
 *
 * Cost: one write to the journal per network of a runtime, in a fabric with tenants.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { identityOf, type Tenancy } from "../../../base/tenancy/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import type { AttachRequest } from "../../../plugins/index.ts";
import { SharedRound, type Store } from "../../../store/index.ts";
import { readJson, writeJson } from "../node/agent-journal.ts";

/** The networks of runtimes that a node remembers. Those of the operator are forgotten first, because jobs create many. */
export const runtimeNetworksMax = 4096;

const journalKey = "runtime-networks/all";

interface Binding {
  /** The identity of a tenant, or "" for the operator. */
  readonly owner: string;
  /** It stays when a lost tenant is added again, which changes the tenant's identity. */
  readonly networkCreatedAtMs: number;
}

export interface RuntimeNetworksOptions {
  readonly journal: Store;
  readonly tenancy: () => Tenancy;
  readonly network: (name: string) => { readonly createdAtMs: number } | undefined;
}

type Use = Pick<AttachRequest, "network" | "origin">;

export class RuntimeNetworks {
  readonly #options: RuntimeNetworksOptions;
  /** By ID, the oldest one first. */
  readonly #bindings: Map<string, Binding>;
  #isSaved = true;
  readonly #saves = new SharedRound(() => this.#save());

  static async open(options: RuntimeNetworksOptions): Promise<RuntimeNetworks> {
    return new RuntimeNetworks(
      options,
      new Map(await readJson<[string, Binding][]>(options.journal, journalKey)),
    );
  }

  private constructor(options: RuntimeNetworksOptions, bindings: Map<string, Binding>) {
    this.#options = options;
    this.#bindings = bindings;
  }

  /** Records the networks of running containers, also of those that an earlier release has attached. @throws errors of the journal */
  async follow(uses: readonly Use[]): Promise<void> {
    for (const use of uses) this.#bind(use);
    if (!this.#isSaved) await this.#saves.join();
  }

  /** @throws ENDPOINT_TENANT_CONFLICT */
  assertSameOwner(use: Use): void {
    if (this.#bind(use)) return;
    const { network, origin } = use;
    const name = origin.plugin === "docker" ? origin.name.slice(0, 12) : origin.name;
    const again = origin.plugin === "docker" ? "unless the agent does" : "with the same options";
    throw new FabricError(
      "ENDPOINT_TENANT_CONFLICT",
      `attach a container: the ${origin.plugin} network ${name} is left from an earlier owner of network "${network}"`,
      {
        fix: `remove its containers, run \`${origin.plugin} network rm ${shellWord(name)}\`, and create it again ${again}`,
      },
    );
  }

  /** Returns false if the runtime's network is another owner's. */
  #bind({ network, origin }: Use): boolean {
    const id = origin.plugin === "docker" ? origin.name : origin.id;
    const networkCreatedAtMs = this.#options.network(network)?.createdAtMs;
    if (id === undefined || networkCreatedAtMs === undefined) return true;
    const tenancy = this.#options.tenancy();
    const tenant = tenancy.tenants.get(tenancy.ofNetwork(network) ?? "");
    const owner = tenant ? identityOf(tenant) : "";
    const known = this.#bindings.get(id);
    const isOwner = known?.owner === owner;
    const isNetwork = known?.networkCreatedAtMs === networkCreatedAtMs;
    if (isOwner && isNetwork) return true;
    if (known && !isOwner && !isNetwork) return false;
    if (!known && this.#bindings.size >= runtimeNetworksMax) {
      const all = [...this.#bindings];
      this.#bindings.delete((all.find(([, each]) => each.owner === "") ?? all[0])?.[0] ?? "");
    }
    this.#bindings.set(id, { owner, networkCreatedAtMs });
    this.#isSaved = false;
    return true;
  }

  async #save(): Promise<void> {
    this.#isSaved = true;
    await writeJson(this.#options.journal, journalKey, [...this.#bindings]).catch((error: unknown) => {
      this.#isSaved = false;
      throw error;
    });
  }
}

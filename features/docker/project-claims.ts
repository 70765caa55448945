/**
 * Keeps the names of Compose's services for their project while no container has them (`nameClaim`).
 *
 * A container that has run on this node claims its shared names, and the services that it depends on. The claims end
 * `graceMs` after its removal, which outlasts a recreation. The journal keeps them, because a stopped container has no addresses
 * that would tell its networks. Cost: two lists of containers per removal.
 */
import { isDeepStrictEqual } from "node:util";
import { type Clock, Runner } from "../../base/clock/index.ts";
import type { NetworkRecord } from "../../ipam/index.ts";
import { containerNameCharsMax } from "../../plugins/index.ts";
import { composeLabels, nameClaim, type ServiceRecord, swarmLabels } from "../../registry/index.ts";
import { parseRecord, putRecord, type Store, type Write } from "../../store/index.ts";
import type { EngineClient } from "./engine/engine-client.ts";
import type { ContainerFacts } from "./registrar/facts.ts";
import { registrarLimits } from "./registrar/limits.ts";

const prefix = "docker-claims/";
/** Has entries such as `db:service_started:false`, separated by commas. */
const dependsOnLabel = "com.docker.compose.depends_on";

interface Claim {
  readonly name: string;
  readonly project: string;
  readonly network: string;
  /** A later network of that name may have another owner. */
  readonly createdAtMs: number | undefined;
}

export interface ProjectClaimsOptions {
  readonly node: string;
  readonly engine: Pick<EngineClient, "containers">;
  readonly journal: Store;
  readonly clock: Clock;
  readonly graceMs: number;
  readonly network: (name: string) => Pick<NetworkRecord, "createdAtMs"> | undefined;
  readonly onChange: () => void;
  readonly onFailure: (error: unknown) => void;
}

export class ProjectClaims {
  readonly #options: ProjectClaimsOptions;
  /** By the ID of the container. */
  readonly #claims: Map<string, readonly Claim[]>;
  readonly #reviews: Runner;
  readonly #closed = new AbortController();
  /** The containers that the previous review did not find. */
  #removed = new Set<string>();
  #hasNews = false;
  /** The control client knows a record by its identity. */
  #records = new Map<string, ServiceRecord>();

  static async open(options: ProjectClaimsOptions): Promise<ProjectClaims> {
    const { items } = await options.journal.range(prefix);
    const stored = items.map((item) => [item.key.slice(prefix.length), parseRecord<Claim[]>(item)] as const);
    return new ProjectClaims(options, new Map(stored));
  }

  private constructor(options: ProjectClaimsOptions, claims: Map<string, readonly Claim[]>) {
    this.#options = options;
    this.#claims = claims;
    this.#reviews = new Runner({
      action: "end the claims of removed containers",
      clock: options.clock,
      // The row `docker` reports an engine that does not answer.
      hasOwnStatus: true,
      retryMs: options.graceMs,
      pass: () => this.#review(),
    });
  }

  records(): Iterable<ServiceRecord> {
    const { node, network } = this.#options;
    const records = new Map<string, ServiceRecord>();
    for (const claim of [...this.#claims.values()].flat()) {
      if (network(claim.network)?.createdAtMs !== claim.createdAtMs) continue;
      const record = nameClaim(node, claim);
      records.set(record.id, this.#records.get(record.id) ?? record);
    }
    this.#records = records;
    return records.values();
  }

  learn({ id, name: own, labels, attachments }: ContainerFacts): void {
    const project = labels[composeLabels.project]?.slice(0, containerNameCharsMax);
    if (!project || labels[swarmLabels.service]) return;
    const needed = labels[dependsOnLabel]?.toLowerCase().match(/(?<=^|,)[\w.-]{1,253}(?=[:,]|$)/g) ?? [];
    const claims = attachments.flatMap(({ network, names, addedName }) =>
      [...names, ...needed.slice(0, registrarLimits.namesMax)]
        .filter((name) => ![own.toLowerCase(), id.slice(0, 12), addedName].includes(name))
        .map((name) => ({
          name,
          project,
          network,
          createdAtMs: this.#options.network(network)?.createdAtMs,
        })),
    );
    // A stopping container has lost its addresses.
    if (claims.length === 0 || isDeepStrictEqual(claims, this.#claims.get(id))) return;
    this.#claims.set(id, claims);
    this.#write([putRecord(prefix + id, claims)]);
  }

  /** Call it when a container may have been removed. */
  noteRemoval(): void {
    this.#hasNews = true;
    if (this.#claims.size > 0) this.#reviews.start(0);
  }

  close(): Promise<void> {
    this.#closed.abort();
    return this.#reviews.close();
  }

  async #review(): Promise<void> {
    this.#hasNews = false;
    const known = new Set(this.#claims.keys());
    const listed = await this.#options.engine.containers({}, this.#closed.signal);
    const removed = known.difference(new Set(listed.map(({ id }) => id)));
    const ended = removed.intersection(this.#removed);
    this.#removed = removed.difference(ended);
    for (const id of ended) {
      this.#claims.delete(id);
      this.#write([{ op: "delete", key: prefix + id }]);
    }
    if (this.#removed.size > 0 || this.#hasNews) this.#reviews.requestIn(this.#options.graceMs);
  }

  #write(success: readonly Write[]): void {
    this.#options.journal.txn({ success }).catch(this.#options.onFailure);
    this.#options.onChange();
  }
}

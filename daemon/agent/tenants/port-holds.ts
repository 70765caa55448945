/**
 * Keeps a published port from passing to another tenant while its container is being replaced, because the clients of the port
 * would follow it. The operator can take any free port. The journal keeps the owners, so the holding time begins again after a
 * restart or a reboot, when containers return in any order.
 *
 * Cost: one write to the journal per change of the published ports, in a fabric with tenants.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { identityOf, type Tenancy } from "../../../base/tenancy/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import { collides, type ReservedPorts } from "../../../plugins/index.ts";
import { SharedRound, type Store } from "../../../store/index.ts";
import { readJson, writeJson } from "../node/agent-journal.ts";

export const portHoldLimits = {
  /** Time after the end of a container for which no other tenant can publish its ports. */
  portHoldMs: 120_000,
  /** Ports without a container that one owner holds on a node; the oldest ones become free early. */
  heldPortsMax: 256,
} as const;

const journalKey = "port-owners/all";

interface Hold {
  readonly port: PublishedPort;
  /** The identity of a tenant, or "" for the operator. */
  readonly owner: string;
}

export interface PortHoldsOptions {
  readonly journal: Store;
  readonly clock: Clock;
  readonly tenancy: () => Tenancy;
  readonly published: () => readonly PublishedPort[];
}

export class PortHolds {
  readonly #options: PortHoldsOptions;
  /** The latest one last. `untilMs` is absent while the port is published. */
  #holds: readonly (Hold & { readonly untilMs?: number })[];
  #saved = "";
  readonly #saves = new SharedRound(() => this.#save());

  static async open(options: PortHoldsOptions): Promise<PortHolds> {
    return new PortHolds(options, (await readJson<Hold[]>(options.journal, journalKey)) ?? []);
  }

  private constructor(options: PortHoldsOptions, holds: readonly Hold[]) {
    this.#options = options;
    this.#holds = holds;
  }

  /** Call it after each change of the published ports. @throws errors of the journal */
  follow(): Promise<void> {
    this.#update();
    return this.#saves.join();
  }

  /** @param unlessHeld reserves further ports, except those that the network's owner has had until now */
  reservedPorts(network: string, unlessHeld: ReservedPorts = () => undefined): ReservedPorts {
    this.#update();
    const owner = this.#identity(this.#options.tenancy().ofNetwork(network));
    // A port that is still published counts too, because its container may be gone before the runtime says so.
    const others = this.#holds.filter((hold) => owner !== "" && hold.owner !== owner);
    const own = this.#holds.filter((hold) => hold.owner === owner);
    return (port) => {
      const isSame = (hold: Hold) => collides(hold.port, port) && hold.port.hostIp === port.hostIp;
      const isHeld = others.some((hold) => collides(hold.port, port));
      return (
        (own.some(isSame) ? undefined : unlessHeld(port)) ??
        (isHeld ? "another owner, until two minutes after its container" : undefined)
      );
    };
  }

  #update(): void {
    const { clock, tenancy, published } = this.#options;
    const nowMs = clock.monotonicMs();
    const current = published().map((port) => ({
      port,
      owner: this.#identity(tenancy().ofAddress(port.ip)),
    }));
    const byNumber = Map.groupBy(current, ({ port }) => port.hostPort);
    const released = this.#holds
      .filter(({ port }) => !byNumber.get(port.hostPort)?.some((each) => collides(each.port, port)))
      .map(({ untilMs = nowMs + portHoldLimits.portHoldMs, ...hold }) => ({ ...hold, untilMs }))
      .filter(({ untilMs }) => nowMs < untilMs);
    const byOwner = Map.groupBy(released, ({ owner }) => owner).values();
    this.#holds = [...byOwner.flatMap((own) => own.slice(-portHoldLimits.heldPortsMax)), ...current];
  }

  async #save(): Promise<void> {
    const holds = this.#holds.map(({ port, owner }) => ({ port, owner }));
    const text = JSON.stringify(holds);
    if (text !== this.#saved) await writeJson(this.#options.journal, journalKey, holds);
    this.#saved = text;
  }

  #identity(tenant: string | undefined): string {
    const record = this.#options.tenancy().tenants.get(tenant ?? "");
    return record ? identityOf(record) : "";
  }
}

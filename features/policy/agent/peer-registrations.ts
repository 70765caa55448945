/**
 * Publishes to which peer and port groups the endpoints of this node belong, as service records beside the agent's own
 * registrations. So servers keep them as long as the node exists, and lists of services omit them. They follow from the
 * policies and the endpoints, so the agent does not store them.
 *
 * Other nodes must never see a member in neither its old nor its new group:
 * - The last record reports which groups the node has evaluated, and other nodes wait for it.
 * - A group stays published after its last policy has gone, because other nodes enforce that policy while they wait.
 * - A relabelled endpoint leaves its old groups only after a server has its new ones.
 * - Memberships do not depend on the labels of networks, which each receiver checks itself.
 */
import { isDeepStrictEqual } from "node:util";
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { ControlClient } from "../../../control/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import { GroupIndex, groupIdsOf, groupsDigest, type NetworkPolicy, type Pod } from "../../../policy/index.ts";
import {
  evaluatedGroups,
  internalRecord,
  peerGroupService,
  type ServiceRecord,
} from "../../../registry/index.ts";
import type { PolicyEndpoint } from "../kernel/filter-input.ts";
import { policyChangeLimits } from "./limits.ts";

export interface PeerRegistrationsOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly client: Pick<ControlClient, "flushRegistrations" | "onState">;
  readonly onChange: () => void;
}

export interface Published {
  readonly policies: readonly NetworkPolicy[];
  readonly endpoints: readonly PolicyEndpoint[];
  readonly view: Pick<FabricView, "nodes">;
}

/** An index returns the same list of groups for an unchanged pod, and no other index returns that list. */
interface KnownRecords {
  readonly groups: readonly string[];
  readonly ips: readonly Ip[];
  readonly records: readonly ServiceRecord[];
}

/** Delay before a server that refused the records is asked again. */
const confirmRetryMs = 5000;

export class PeerRegistrations {
  readonly #options: PeerRegistrationsOptions;
  readonly #ofPods = new WeakMap<Pod, KnownRecords>();
  readonly #stopFollowing: () => void;
  #published: Published = { policies: [], endpoints: [], view: { nodes: new Map() } };
  /** Former policies with a group that no current policy has, and the time until which that group stays. */
  readonly #former = new Map<NetworkPolicy, number>();
  #index = GroupIndex.of([]);
  #report: ServiceRecord | undefined;
  #records: ReadonlyMap<string, ServiceRecord> = new Map();
  /** Former memberships of relabelled endpoints. */
  readonly #leaving = new Map<string, ServiceRecord>();
  #version = 0;
  #confirmedVersion = 0;
  #isConfirming = false;
  #isClosed = false;
  readonly #timers: { former?: Timer; confirmed?: Timer } = {};

  constructor(options: PeerRegistrationsOptions) {
    this.#options = options;
    this.#stopFollowing = options.client.onState(
      ({ connected }) => connected && detach("register the members of selectors", this.#confirm()),
    );
  }

  *records(): Iterable<ServiceRecord> {
    yield* this.#records.values();
    yield* this.#leaving.values();
    // Servers write the records in this order.
    if (this.#report) yield this.#report;
  }

  /** Returns what other nodes cannot know yet; undefined if a server has the final records. */
  pending(): string | undefined {
    if (this.#confirmedVersion < this.#version)
      return "a server has yet to store which selectors match the containers of this node";
    return this.#leaving.size > 0
      ? "relabelled containers have yet to leave their former selectors"
      : undefined;
  }

  set(published: Published): void {
    const report = this.#report;
    const before = this.#published.policies;
    this.#published = published;
    if (GroupIndex.of(before) !== GroupIndex.of(published.policies)) this.#policiesChanged(before);
    this.#evaluate(this.#report !== report);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopFollowing();
    for (const timer of Object.values(this.#timers)) timer.cancel();
  }

  #policiesChanged(before: readonly NetworkPolicy[]): void {
    const { clock } = this.#options;
    const { policies } = this.#published;
    const nowMs = clock.monotonicMs();
    const ids = new Set(policies.flatMap(groupIdsOf));
    const isReplaced = (policy: NetworkPolicy) => groupIdsOf(policy).some((id) => !ids.has(id));
    for (const policy of before)
      if (isReplaced(policy)) this.#former.set(policy, nowMs + policyChangeLimits.formerSelectorMs);
    for (const [policy, untilMs] of this.#former)
      if (untilMs <= nowMs || !isReplaced(policy)) this.#former.delete(policy);
    this.#index = GroupIndex.of(this.#former.size > 0 ? [...policies, ...this.#former.keys()] : policies);
    this.#timers.former?.cancel();
    const [firstUntilMs] = this.#former.values();
    if (firstUntilMs !== undefined)
      this.#timers.former = clock.setTimer(firstUntilMs - nowMs, () => {
        this.#policiesChanged([]);
        this.#evaluate(false);
      });
    const [report] = ids.size > 0 ? evaluatedGroups.records(this.#options.node, groupsDigest(ids)) : [];
    if (!isDeepStrictEqual(report, this.#report)) this.#report = report;
  }

  /** Records that stay keep their identity, by which the control client knows them. */
  #evaluate(hasNewReport: boolean): void {
    const records = new Map<string, ServiceRecord>();
    for (const endpoint of this.#published.endpoints)
      for (const record of this.#recordsOf(endpoint)) records.set(record.id, record);
    const before = this.#records;
    const joined = new Set<string>();
    for (const { id, address } of records.values()) if (!before.has(id)) joined.add(address);
    const left = this.#leaving.size;
    if (joined.size > 0)
      for (const [id, record] of before)
        if (!records.has(id) && joined.has(record.address)) this.#leaving.set(id, record);
    if (this.#leaving.size > 0) {
      const present = new Set<string>(this.#published.endpoints.flatMap(({ ips }) => ips));
      for (const [id, { address }] of this.#leaving)
        if (records.has(id) || !present.has(address)) this.#leaving.delete(id);
    }
    this.#records = records;
    if (hasNewReport || joined.size > 0 || records.size !== before.size || this.#leaving.size !== left)
      this.#changed();
  }

  #changed(): void {
    this.#version++;
    this.#options.onChange();
    detach("register the members of selectors", this.#confirm());
  }

  async #confirm(): Promise<void> {
    const { client, clock } = this.#options;
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    try {
      while (this.#confirmedVersion < this.#version && !this.#isClosed) {
        const version = this.#version;
        const leaving = [...this.#leaving];
        await client.flushRegistrations();
        this.#confirmedVersion = version;
        if (leaving.length > 0) detach("register the members of selectors", this.#leave(leaving));
      }
    } catch {
      // The row of the server or of the registrations names the cause.
      this.#timers.confirmed?.cancel();
      if (!this.#isClosed)
        this.#timers.confirmed = clock.setTimer(confirmRetryMs, () =>
          detach("register the members of selectors", this.#confirm()),
        );
    } finally {
      this.#isConfirming = false;
    }
  }

  /** Two groups are two views, which reach a node one after the other. */
  async #leave(leaving: readonly (readonly [id: string, record: ServiceRecord])[]): Promise<void> {
    await this.#options.clock.sleep(policyChangeLimits.relabelOverlapMs);
    const gone = leaving.filter(
      ([id, record]) => this.#leaving.get(id) === record && this.#leaving.delete(id),
    );
    if (gone.length > 0 && !this.#isClosed) this.#changed();
  }

  #recordsOf(endpoint: PolicyEndpoint): readonly ServiceRecord[] {
    const { pod, ips } = endpoint;
    const { node } = this.#options;
    const groups = this.#index.groupsOf(endpoint, true);
    const known = typeof pod === "object" ? this.#ofPods.get(pod) : undefined;
    if (known?.groups === groups && known.ips.join() === ips.join()) return known.records;
    const memberships = [...groups.map((group) => ({ group, port: 0 })), ...this.#index.portsOf(endpoint)];
    const records = memberships.flatMap(({ group, port }) =>
      ips.map((ip) => {
        const id = `policy-peers:${group}:${ip}${port === 0 ? "" : `/${port}`}`;
        return (
          this.#records.get(id) ?? internalRecord(node, id, peerGroupService(group), { address: ip, port })
        );
      }),
    );
    if (typeof pod === "object") this.#ofPods.set(pod, { groups, ips, records });
    return records;
  }
}

/**
 * Looks after the Consul that the site has left, until the move is finished. It renews the sessions that Consul had at the switch,
 * so that their holders keep their locks on the way back, and a stray client gets none of them. It also finds the hosts
 * and the writes that still reach Consul.
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { ConsulApi } from "../consul-api.ts";
import { readMembers } from "../consul-members.ts";
import { markOf, readAllKeys, readKeysIndex, readSessions } from "./consul-keys.ts";
import { inParallel } from "./copy-entries.ts";
import type { KeysMark } from "./move-record.ts";

export class LeftConsul {
  readonly #clock: Clock;
  #renewedAtMs = new Map<string, number>();
  #strangers: readonly string[] = [];
  #examined:
    | { readonly mark: KeysMark; readonly index: number; readonly problems: readonly Problem[] }
    | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The results of `findStrangers`, and of the last `examine` if that was for this mark. */
  problems(mark: KeysMark | undefined): readonly Problem[] {
    const ofKeys = mark && this.#examined?.mark.index === mark.index ? this.#examined.problems : [];
    if (this.#strangers.length === 0) return ofKeys;
    return [...ofKeys, { code: "consul-used-after-switch", facts: { hosts: this.#strangers } }];
  }

  /** Finds the members of Consul that are no nodes of the fabric. Without an answer there are none, because Consul is stopped at some time. */
  async findStrangers(consul: ConsulApi, isNode: (name: string) => boolean): Promise<void> {
    const members = await readMembers(consul).catch(() => []);
    this.#strangers = members.flatMap(({ Name, node, isAlive }) => (isAlive && !isNode(node) ? Name : []));
  }

  async renewSessions(consul: ConsulApi, indexMax: number): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const timed = [...(await readSessions(consul))].filter(
      ([, each]) => each.ttlMs > 0 && each.createIndex <= indexMax,
    );
    const renewedAtMs = new Map(
      timed.map(([id]) => [id, this.#renewedAtMs.get(id) ?? Number.NEGATIVE_INFINITY]),
    );
    this.#renewedAtMs = renewedAtMs;
    await inParallel(timed, async ([id, { ttlMs }]) => {
      if (nowMs - (renewedAtMs.get(id) ?? 0) < ttlMs / 2) return;
      if ((await consul.request("PUT", `/v1/session/renew/${id}`)).status === 200) renewedAtMs.set(id, nowMs);
    });
  }

  /** The end of a session releases or deletes keys too, so a key that had a lock counts only if it has a new holder or value. */
  async examine(consul: ConsulApi, mark: KeysMark): Promise<void> {
    const examinedIndex = this.#examined?.mark.index === mark.index ? this.#examined.index : mark.index;
    if ((await readKeysIndex(consul)) === examinedIndex) return;
    const found = await readAllKeys(consul);
    const written = found.keys.flatMap(({ key, modifyIndex, lockIndex, session }) =>
      modifyIndex > mark.index && (lockIndex === 0 || session) ? key : [],
    );
    const problem: Problem = { code: "consul-written-after-switch", facts: { written } };
    const isWritten = written.length > 0 || markOf(found).neverLocked !== mark.neverLocked;
    this.#examined = { mark, index: found.index, problems: isWritten ? [problem] : [] };
  }
}

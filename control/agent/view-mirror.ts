/**
 * The agent's copy of one view. Pure: updates go in, changes come out.
 *
 * An update is staged until its last part arrives. It is applied only if the resulting content has the digest that the
 * server sent; otherwise the view stays unchanged and must be requested again. The content is therefore always the
 * server's complete content at `revision`, plus what a `Retention` keeps. The digest covers only the server's part.
 */
import { addDigest, emptyDigest, itemDigest, subtractDigest } from "../digest.ts";
import type { ViewUpdate } from "../proto/gen/fabric_pb.ts";

export interface ViewDelta {
  /** Key → JSON text. */
  readonly puts: ReadonlyMap<string, string>;
  readonly deletes: readonly string[];
}

export type MirrorStep =
  | { readonly kind: "staged" }
  | { readonly kind: "applied"; readonly delta: ViewDelta }
  /** The update does not match the content here. */
  | { readonly kind: "diverged" };

/** Decides what stays of the content that the connected server cannot send. */
export interface Retention {
  /** True for a key that the server never sends. */
  keeps(key: string): boolean;
  /** Returns `next`, or a copy with the fields of `previous` that its writer has dropped. */
  complete(key: string, next: unknown, previous: unknown): unknown;
}

const noRetention: Retention = { keeps: () => false, complete: (_key, next) => next };

interface Staged {
  readonly kind: "snapshot" | "delta";
  readonly items: Map<string, string | undefined>;
}

export class ViewMirror {
  readonly #items = new Map<string, unknown>();
  readonly #digests = new Map<string, bigint>();
  /** Keys of the items that the server did not send. They have no digest. */
  readonly #kept = new Set<string>();
  #staged: Staged | undefined;
  #digest = emptyDigest;
  #revision = 0;

  get items(): ReadonlyMap<string, unknown> {
    return this.#items;
  }

  get revision(): number {
    return this.#revision;
  }

  get digest(): bigint {
    return this.#digest;
  }

  /** Loads the cached content. The digest is computed, so the server detects a damaged cache. */
  restore(revision: number, items: ReadonlyMap<string, string>): void {
    this.#apply({ puts: items, deletes: [] }, new Map(), noRetention);
    this.#revision = revision;
  }

  /** Drops the revision, which is meaningless in another store; the content may still be correct. */
  forgetRevision(): void {
    this.#revision = 0;
  }

  /** Drops the staged update, because a new connection restarts updates. */
  forgetStaged(): void {
    this.#staged = undefined;
  }

  receive({ body, revision, digest, last }: ViewUpdate, retention = noRetention): MirrorStep {
    switch (body.case) {
      case "unchanged": {
        this.#staged = undefined;
        const latest = Math.max(this.#revision, Number(revision));
        return this.#commit({ kind: "delta", items: new Map() }, latest, digest, retention);
      }
      case "snapshot":
      case "delta": {
        const staged =
          this.#staged?.kind === body.case ? this.#staged : { kind: body.case, items: new Map() };
        this.#staged = staged;
        for (const { key, json } of body.value.puts) staged.items.set(key, json);
        for (const key of body.value.deletes) staged.items.set(key, undefined);
        if (!last) return { kind: "staged" };
        this.#staged = undefined;
        return this.#commit(staged, Number(revision), digest, retention);
      }
      case "refused":
      case undefined:
        return { kind: "diverged" };
      default:
        return body satisfies never;
    }
  }

  #commit(staged: Staged, revision: number, digest: bigint, retention: Retention): MirrorStep {
    const puts = new Map<string, string>();
    const deletes: string[] = [];
    const digests = new Map<string, bigint>();
    let after = this.#digest;
    const drop = (key: string) => {
      deletes.push(key);
      after = subtractDigest(after, this.#digests.get(key) ?? emptyDigest);
    };
    const doubtful = staged.kind === "snapshot" ? this.#items.keys() : this.#kept;
    for (const key of doubtful) if (!staged.items.has(key)) drop(key);
    for (const [key, json] of staged.items) {
      if (json === undefined) {
        if (this.#items.has(key)) drop(key);
        continue;
      }
      const item = itemDigest(key, json);
      const old = this.#digests.get(key);
      if (item === old) continue;
      puts.set(key, json);
      digests.set(key, item);
      after = addDigest(subtractDigest(after, old ?? emptyDigest), item);
    }
    if (after !== digest) return { kind: "diverged" };
    const delta = this.#apply({ puts, deletes }, digests, retention);
    if (!delta) return { kind: "diverged" };
    this.#revision = revision;
    return { kind: "applied", delta };
  }

  /** Returns the change of the content; undefined, without any change, if an item is not JSON. */
  #apply(
    { puts, deletes }: ViewDelta,
    digests: ReadonlyMap<string, bigint>,
    retention: Retention,
  ): ViewDelta | undefined {
    const values = new Map<string, unknown>();
    try {
      for (const [key, json] of puts) values.set(key, JSON.parse(json));
    } catch {
      return undefined;
    }
    const applied = { puts: new Map(puts), deletes: deletes.filter((key) => !retention.keeps(key)) };
    for (const key of deletes) {
      this.#kept.add(key);
      this.#digest = subtractDigest(this.#digest, this.#digests.get(key) ?? emptyDigest);
      this.#digests.delete(key);
    }
    for (const key of applied.deletes) {
      this.#kept.delete(key);
      this.#items.delete(key);
    }
    for (const [key, sent] of values) {
      const value = this.#items.has(key) ? retention.complete(key, sent, this.#items.get(key)) : sent;
      if (value !== sent) applied.puts.set(key, JSON.stringify(value));
      this.#kept.delete(key);
      const item = digests.get(key) ?? itemDigest(key, puts.get(key) ?? "");
      this.#digest = addDigest(subtractDigest(this.#digest, this.#digests.get(key) ?? emptyDigest), item);
      this.#digests.set(key, item);
      this.#items.set(key, value);
    }
    return applied;
  }
}

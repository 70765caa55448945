/**
 * The agent's copy of one view. Pure: updates go in, changes come out.
 *
 * An update is staged until its last part arrives. It is applied only if the resulting content has the digest that the
 * server sent; otherwise the view stays unchanged and must be requested again. The content is therefore always the
 * server's complete content at `revision`.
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

interface Staged {
  readonly kind: "snapshot" | "delta";
  readonly items: Map<string, string | undefined>;
}

export class ViewMirror {
  readonly #items = new Map<string, unknown>();
  readonly #digests = new Map<string, bigint>();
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
    this.#apply({ puts: items, deletes: [] }, new Map());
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

  receive({ body, revision, digest, last }: ViewUpdate): MirrorStep {
    switch (body.case) {
      case "unchanged": {
        this.#staged = undefined;
        const latest = Math.max(this.#revision, Number(revision));
        return this.#commit({ kind: "delta", items: new Map() }, latest, digest);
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
        return this.#commit(staged, Number(revision), digest);
      }
      case "refused":
      case undefined:
        return { kind: "diverged" };
      default:
        return body satisfies never;
    }
  }

  #commit(staged: Staged, revision: number, digest: bigint): MirrorStep {
    const puts = new Map<string, string>();
    const deletes: string[] = [];
    const digests = new Map<string, bigint>();
    let after = this.#digest;
    const drop = (key: string) => {
      deletes.push(key);
      after = subtractDigest(after, this.#digests.get(key) ?? emptyDigest);
    };
    if (staged.kind === "snapshot")
      for (const key of this.#items.keys()) if (!staged.items.has(key)) drop(key);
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
    const delta = { puts, deletes };
    if (!this.#apply(delta, digests)) return { kind: "diverged" };
    this.#revision = revision;
    return { kind: "applied", delta };
  }

  /** Returns false, without any change, if an item is not JSON. */
  #apply({ puts, deletes }: ViewDelta, digests: ReadonlyMap<string, bigint>): boolean {
    const values = new Map<string, unknown>();
    try {
      for (const [key, json] of puts) values.set(key, JSON.parse(json));
    } catch {
      return false;
    }
    for (const key of deletes) {
      this.#digest = subtractDigest(this.#digest, this.#digests.get(key) ?? emptyDigest);
      this.#digests.delete(key);
      this.#items.delete(key);
    }
    for (const [key, value] of values) {
      const item = digests.get(key) ?? itemDigest(key, puts.get(key) ?? "");
      this.#digest = addDigest(subtractDigest(this.#digest, this.#digests.get(key) ?? emptyDigest), item);
      this.#digests.set(key, item);
      this.#items.set(key, value);
    }
    return true;
  }
}

/**
 * The labels and the variables for services that each image brings, by its ID. They are kept on disk, because an engine can lose the image of
 * a container when its tag moves to another one.
 *
 * Cost: one request to the engine per image, and none for a container without such settings.
 */
import { parseRecord, putRecord, readKeys, type Store } from "../../../store/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import { readImage, requestDigests } from "./requests.ts";

/** The images that were used least recently are forgotten. */
const imagesMax = 512;

type Entries = readonly (readonly [image: string, digests: readonly string[]])[];

export class ImageRequests {
  readonly #engine: Pick<EngineClient, "read">;
  readonly #journal: Store;
  readonly #key: string;
  #known: Map<string, readonly string[]> | undefined;

  constructor(engine: Pick<EngineClient, "read">, journal: Store, name: "docker" | "podman") {
    this.#engine = engine;
    this.#journal = journal;
    this.#key = `image-requests/${name}`;
  }

  /** Returns the digests of requests.ts; undefined for an image that was never seen. @throws DOCKER_ENGINE_* */
  async of(image: string, signal?: AbortSignal): Promise<readonly string[] | undefined> {
    const [item] = this.#known ? [] : await readKeys(this.#journal, [this.#key]);
    this.#known ??= new Map(item && parseRecord<Entries>(item));
    const known = this.#known;
    const kept = known.get(image);
    if (kept) {
      known.delete(image);
      known.set(image, kept);
      return kept;
    }
    const settings = readImage(await this.#engine.read(`/images/${encodeURIComponent(image)}/json`, signal));
    if (!settings) return undefined;
    const digests = requestDigests(settings);
    known.set(image, digests);
    for (const oldest of [...known.keys()].slice(0, -imagesMax)) known.delete(oldest);
    // A full disk must not keep a service from registering.
    await this.#journal.txn({ success: [putRecord(this.#key, [...known])] }).catch(() => undefined);
    return digests;
  }
}

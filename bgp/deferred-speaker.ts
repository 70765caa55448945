/** Stands in for the speaker, and loads it with the node's first peer, or to stop the BIRD of an earlier run. Most nodes have neither. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { detach } from "../base/defects/index.ts";
import type { BgpSpeaker, DesiredSource, SpeakerOptions, SpeakerStatus } from "./speaker.ts";

export class DeferredSpeaker {
  readonly #options: SpeakerOptions;
  #speaker: BgpSpeaker | undefined;
  #loading: Promise<void> | undefined;
  #desired: DesiredSource | undefined;
  #isServing = false;
  #leaseEndMs: number | undefined;

  constructor(options: SpeakerOptions) {
    this.#options = options;
  }

  setServing(isServing: boolean): void {
    this.#isServing = isServing;
    this.#speaker?.setServing(isServing);
  }

  setLeaseEnd(endMs: number | undefined): void {
    this.#leaseEndMs = endMs;
    this.#speaker?.setLeaseEnd(endMs);
  }

  setDesired(desired: DesiredSource | undefined): void {
    const { directory, log } = this.#options;
    this.#desired = desired;
    if (this.#speaker) this.#speaker.setDesired(desired);
    else if (desired || existsSync(join(directory, "bird.conf")))
      detach(
        "load the code for BGP",
        this.#load().catch((error: unknown) => log({ kind: "failed", error })),
      );
  }

  /** @throws if the code cannot be loaded; each call tries again */
  async status(): Promise<SpeakerStatus | undefined> {
    if (this.#desired) await this.#load();
    return this.#speaker?.status();
  }

  async close(): Promise<void> {
    await this.#loading?.catch(() => undefined);
    await this.#speaker?.close();
  }

  #load(): Promise<void> {
    this.#loading ??= import("./speaker.ts").then(
      ({ BgpSpeaker }) => {
        const speaker = new BgpSpeaker(this.#options);
        this.#speaker = speaker;
        speaker.setLeaseEnd(this.#leaseEndMs);
        speaker.setDesired(this.#desired);
        speaker.setServing(this.#isServing);
      },
      (error: unknown) => {
        this.#loading = undefined;
        throw error;
      },
    );
    return this.#loading;
  }
}

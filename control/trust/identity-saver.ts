/**
 * Saves a certificate that replaces an earlier one. A full disk must not keep the node from using it, so a failed write is
 * repeated in the background, and `heddle status` reports it meanwhile.
 */
import { type Clock, Runner, waitAtMost } from "../../base/clock/index.ts";
import {
  type IdentityFiles,
  type IdentityName,
  type NodeCertificate,
  saveIdentity,
} from "./identity-files.ts";

const retryMs = 10_000;
/** Time for which the use of a certificate waits for a disk that hangs. */
const waitMs = 5000;

export class IdentitySaver {
  readonly #clock: Clock;
  readonly #runner: Runner;
  #unsaved: { readonly certificate: NodeCertificate; readonly arrivedAt: Date } | undefined;
  #saved: NodeCertificate | undefined;

  constructor(directory: IdentityFiles, name: IdentityName, clock: Clock, saved?: NodeCertificate) {
    this.#clock = clock;
    this.#saved = saved;
    this.#runner = new Runner({
      action: `save ${name}.json in ${directory}`,
      clock,
      retryMs,
      pass: async (isRetry) => {
        const unsaved = this.#unsaved;
        if (!unsaved) return;
        await saveIdentity(directory, unsaved.certificate, name, isRetry ? unsaved.arrivedAt : undefined);
        this.#saved = unsaved.certificate;
        if (this.#unsaved === unsaved) this.#unsaved = undefined;
      },
    });
  }

  /** The certificate with which the next start would begin. */
  get saved(): NodeCertificate | undefined {
    return this.#saved;
  }

  get isBehind(): boolean {
    return this.#unsaved !== undefined;
  }

  /** Resolves after the first attempt. */
  async save(certificate: NodeCertificate): Promise<void> {
    this.#unsaved = { certificate, arrivedAt: new Date() };
    this.#runner.request();
    await waitAtMost(this.#clock, waitMs, this.#runner.caughtUp());
  }

  /** Notes that the caller has written this certificate itself. */
  written(certificate: NodeCertificate): void {
    this.#unsaved = undefined;
    this.#saved = certificate;
  }

  close(): Promise<void> {
    return this.#runner.close();
  }
}

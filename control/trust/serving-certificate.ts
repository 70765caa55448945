/**
 * The HTTPS certificate of this host, signed by the fabric's authority. It is stored on disk, so a node can start
 * without a server. It is renewed after a quarter of its lifetime, so HTTPS continues through an outage of three
 * quarters of it.
 *
 * The certificate is requested again immediately when it lacks a current address of the host. Each one has a new key.
 */

import { X509Certificate } from "node:crypto";
import { Backoff, type Clock, type Timer } from "../../base/clock/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { createKeyPair } from "./authority.ts";
import type { IssuedCertificate } from "./certificate-issuer.ts";
import { type IdentityFiles, loadIdentity, type NodeCertificate, saveIdentity } from "./identity-files.ts";

export interface ServingCertificateRenewalOptions {
  /** @throws the reason for a failure; the request is retried */
  readonly issue: (request: string) => Promise<IssuedCertificate>;
  /** If absent, the certificate is kept in memory and requested again at the next start. */
  readonly directory?: IdentityFiles;
  /** Names and addresses that the certificate must contain. */
  readonly mustName: readonly string[];
  readonly clock: Clock;
  readonly onFailure: (error: unknown) => void;
}

/** Fraction of its lifetime after which it is renewed. */
const renewAfter = 1 / 4;
const retryMinMs = 1000;
const retryMaxMs = 60_000;

export class ServingCertificateRenewal {
  readonly #options: ServingCertificateRenewalOptions;
  readonly #listeners = new Listeners();
  #current: NodeCertificate | undefined;
  #timer: Timer | undefined;
  readonly #backoff = new Backoff(retryMinMs, retryMaxMs);
  #closed = false;

  /** Loads a stored certificate; a missing one is requested in the background. @throws CONTROL_IDENTITY_REFUSED */
  static async open(options: ServingCertificateRenewalOptions): Promise<ServingCertificateRenewal> {
    const { directory, clock, mustName } = options;
    const kept = directory === undefined ? undefined : await loadIdentity(directory, "serving");
    const renewal = new ServingCertificateRenewal(options);
    if (kept && Date.parse(certificateOf(kept).validTo) > clock.wallMs()) renewal.#current = kept;
    if (renewal.#current && containsNames(renewal.#current, mustName)) renewal.#arm(renewal.#current);
    else void renewal.renew();
    return renewal;
  }

  private constructor(options: ServingCertificateRenewalOptions) {
    this.#options = options;
  }

  /** PEM. */
  get current(): { readonly cert: string; readonly key: string } | undefined {
    return this.#current && { cert: this.#current.chain, key: this.#current.key };
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Requests a new certificate now, even if the current one is valid. */
  async renew(): Promise<void> {
    const { issue, directory, clock, onFailure } = this.#options;
    this.#timer?.cancel();
    try {
      const { key, request } = await createKeyPair();
      const certificate = { ...(await issue(request)), key };
      if (this.#closed) return;
      if (directory !== undefined) await saveIdentity(directory, certificate, "serving");
      this.#current = certificate;
      this.#backoff.reset();
      this.#arm(certificate);
      this.#listeners.notify();
    } catch (error) {
      if (this.#closed) return;
      onFailure(error);
      this.#timer = clock.setTimer(this.#backoff.nextMs(), () => void this.renew());
    }
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#listeners.clear();
  }

  #arm(certificate: NodeCertificate): void {
    const { validFrom, validTo } = certificateOf(certificate);
    const fromMs = Date.parse(validFrom);
    const toMs = Date.parse(validTo);
    const dueMs = fromMs + (toMs - fromMs) * renewAfter;
    const delayMs = Math.max(0, dueMs - this.#options.clock.wallMs());
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(delayMs, () => void this.renew());
  }
}

function certificateOf({ chain }: NodeCertificate): X509Certificate {
  return new X509Certificate(chain);
}

function containsNames(certificate: NodeCertificate, names: readonly string[]): boolean {
  const shown = certificateOf(certificate);
  return names.every((name) => shown.checkIP(name) ?? shown.checkHost(name));
}

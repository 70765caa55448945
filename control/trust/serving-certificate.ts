/**
 * The HTTPS certificate of this host, signed by the fabric's authority. It is stored on disk, so a node can start
 * without a server. It is renewed after a quarter of its lifetime, so HTTPS continues through an outage of three
 * quarters of it.
 *
 * The certificate is requested again immediately when it lacks a current address of the host. Each one has a new key.
 */

import { X509Certificate } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { createKeyPair } from "./authority.ts";
import type { IssuedCertificate } from "./certificate-issuer.ts";
import { CertificateKeeper } from "./certificate-keeper.ts";
import { type IdentityFiles, loadIdentity, type NodeCertificate } from "./identity-files.ts";
import { IdentitySaver } from "./identity-saver.ts";
import { lifeOf } from "./node-certificate.ts";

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

export class ServingCertificateRenewal {
  readonly #options: ServingCertificateRenewalOptions;
  readonly #listeners = new Listeners();
  #current: NodeCertificate | undefined;
  readonly #keeper: CertificateKeeper;
  readonly #saver: IdentitySaver | undefined;
  #closed = false;

  /** Loads a stored certificate; a missing one is requested in the background. @throws CONTROL_IDENTITY_REFUSED */
  static async open(options: ServingCertificateRenewalOptions): Promise<ServingCertificateRenewal> {
    const { directory, clock, mustName } = options;
    const kept = directory === undefined ? undefined : await loadIdentity(directory, "serving");
    const renewal = new ServingCertificateRenewal(options);
    if (kept && lifeOf(kept).toMs > clock.wallMs()) renewal.#current = kept;
    if (!renewal.#current || !containsNames(renewal.#current, mustName))
      detach("renew the HTTPS certificate", renewal.renew());
    return renewal;
  }

  private constructor(options: ServingCertificateRenewalOptions) {
    this.#options = options;
    const { directory, clock } = options;
    this.#saver = directory === undefined ? undefined : new IdentitySaver(directory, "serving", clock);
    this.#keeper = new CertificateKeeper({
      title: "the certificate for HTTPS",
      clock,
      renewAfter,
      life: () => this.#current && lifeOf(this.#current),
      renew: () => this.#replace(),
      onFailure: options.onFailure,
    });
  }

  /** PEM. */
  get current(): { readonly cert: string; readonly key: string } | undefined {
    return this.#current && { cert: this.#current.chain, key: this.#current.key };
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Requests a new certificate now, even if the current one is valid. */
  renew(): Promise<void> {
    return this.#keeper.renew();
  }

  close(): void {
    this.#closed = true;
    this.#keeper.stop();
    detach("save the HTTPS certificate", this.#saver?.close());
    this.#listeners.clear();
  }

  async #replace(): Promise<void> {
    const { key, request } = await createKeyPair();
    const certificate = { ...(await this.#options.issue(request)), key };
    if (this.#closed) return;
    await this.#saver?.save(certificate);
    this.#current = certificate;
    this.#listeners.notify();
  }
}

function containsNames(certificate: NodeCertificate, names: readonly string[]): boolean {
  const shown = new X509Certificate(certificate.chain);
  return names.every((name) => shown.checkIP(name) ?? shown.checkHost(name));
}

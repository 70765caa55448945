/**
 * Certificates in the operator's files. The files are read again periodically and on request, so a renewed certificate
 * is used without a restart. An invalid file is reported once, and the previous certificate stays in use.
 */

import { createSecureContext } from "node:tls";
import { type Clock, every, type Timer } from "../../base/clock/index.ts";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { readPem } from "../../base/files/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { ServingCertificate } from "./certificate-source.ts";
import { httpsRefreshMs } from "./limits.ts";

/** Paths of the files. */
export interface PemPaths {
  readonly cert?: string;
  readonly key?: string;
  readonly clientAuthority?: string;
}

export class PemFiles {
  readonly #paths: PemPaths;
  readonly #onFailure: (error: unknown) => void;
  readonly #listeners = new Listeners();
  #used: Partial<ServingCertificate>;
  #failure = "";
  readonly #timer: Timer;

  /** @throws DAEMON_TLS_FAILED */
  constructor(paths: PemPaths, clock: Clock, onFailure: (error: unknown) => void) {
    this.#paths = paths;
    this.#onFailure = onFailure;
    this.#used = read(paths);
    this.#timer = every(httpsRefreshMs, clock, () => this.reload());
  }

  get current(): Partial<ServingCertificate> {
    return this.#used;
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Reads the files now. */
  reload(): void {
    try {
      const found = read(this.#paths);
      this.#failure = "";
      if (JSON.stringify(found) === JSON.stringify(this.#used)) return;
      this.#used = found;
      this.#listeners.notify();
    } catch (error) {
      const failure = String(error);
      if (failure !== this.#failure) this.#onFailure(error);
      this.#failure = failure;
    }
  }

  close(): void {
    this.#timer.cancel();
    this.#listeners.clear();
  }
}

/** Reads all files or none, because a certificate without its key is useless. @throws DAEMON_TLS_FAILED */
function read({ cert, key, clientAuthority }: PemPaths): Partial<ServingCertificate> {
  const own = cert !== undefined &&
    key !== undefined && {
      cert: pemOf("--https-cert", cert, "certificate"),
      key: pemOf("--https-key", key, "key"),
    };
  if (own)
    check(
      `${cert} and ${key}`,
      own,
      "provide a PEM certificate and the key that belongs to it, without a passphrase",
    );
  if (clientAuthority === undefined) return { ...own };
  const ca = pemOf("--https-client-ca", clientAuthority, "certificate");
  check(clientAuthority, { ca }, "provide certificates in PEM format");
  return { ...own, clientAuthority: ca };
}

/**
 * Rejects files without PEM data: OpenSSL accepts an empty certificate, and uses the system's authorities for an empty
 * list.
 */
function pemOf(option: string, path: string, kind: "certificate" | "key"): string {
  try {
    return readPem(option, path, kind);
  } catch (cause) {
    const message = messageOf(cause);
    throw new FabricError("DAEMON_TLS_FAILED", message, { cause, details: { file: path } });
  }
}

/** Lets OpenSSL check that the files can be parsed, and that key and certificate match. */
function check(what: string, pem: Parameters<typeof createSecureContext>[0], advice: string): void {
  try {
    createSecureContext(pem);
  } catch (cause) {
    throw unusable(what, messageOf(cause), advice, cause);
  }
}

function unusable(what: string, why: string, advice: string, cause?: unknown): FabricError {
  return new FabricError("DAEMON_TLS_FAILED", `use ${what} for HTTPS: ${why}; ${advice}`, {
    cause,
    details: { file: what },
  });
}

/**
 * The part that warns before a certificate of the operator expires. Heddle renews its own certificates, but cannot renew
 * these. A file that cannot be used is reported by its reader, such as api/http/pem-files.ts.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { httpsRefreshMs, problemRows } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { ProcessOptions, ServerOptions } from "../options.ts";
import { type Lifetime, nearEnd } from "./near-end.ts";

interface Context {
  readonly options: Pick<ProcessOptions, "https"> &
    Pick<ServerOptions, "storeAccess"> & { readonly dnsTls?: { readonly certFile: string } };
  readonly clock: Clock;
  /** Set on the agent of `heddle up`, whose server watches the files of HTTPS already. */
  readonly server?: unknown;
}

interface WatchedFile {
  readonly path: string | undefined;
  readonly code: "https-expiring" | "certificate-file-expiring";
  /** The file lists alternatives, so the one that lasts longest counts. */
  readonly isAuthority?: boolean;
  /** The process uses what it has read at its start, so a new file alone must not end the warning. */
  readonly needsRestart?: boolean;
}

export const certificateFilesPart = {
  name: "https",
  open({ options: { https, dnsTls, storeAccess }, clock, server }: Context) {
    const code = "certificate-file-expiring";
    const ofServer: readonly WatchedFile[] = [
      { path: https?.certFile, code: "https-expiring" },
      { path: https?.clientCaFile, code, isAuthority: true },
      { path: storeAccess?.certFile, code, needsRestart: true },
      { path: storeAccess?.caFile, code, isAuthority: true, needsRestart: true },
    ];
    const files = [...(server ? [] : ofServer), { path: dnsTls?.certFile, code } as const].filter(
      ({ path }) => path !== undefined,
    );
    if (files.length === 0) return {};
    let lifetimes = files.map(lifetimeOf);
    let readAtMs = clock.monotonicMs();
    return {
      status() {
        if (clock.monotonicMs() - readAtMs >= httpsRefreshMs) {
          readAtMs = clock.monotonicMs();
          lifetimes = files.map(
            (file: WatchedFile, at) => (file.needsRestart ? undefined : lifetimeOf(file)) ?? lifetimes[at],
          );
        }
        const problems = files.flatMap((file, at) => problemsOf(file, lifetimes[at], clock.wallMs()));
        return [
          ...problemRows(
            "https",
            problems.filter((problem) => problem.code !== code),
          ),
          ...problemRows(
            "certificate files",
            problems.filter((problem) => problem.code === code),
          ),
        ];
      },
    };
  },
};

function problemsOf(file: WatchedFile, lifetime: Lifetime | undefined, nowMs: number): Problem[] {
  const { code, ...facts } = file;
  const leftMs = lifetime && nearEnd(lifetime, nowMs);
  return leftMs === undefined ? [] : [{ code, facts: { ...facts, leftMs } }];
}

/** Returns undefined if the file cannot be read: its user then keeps the previous certificate too. */
function lifetimeOf({ path = "", isAuthority }: WatchedFile): Lifetime | undefined {
  try {
    const pems = readFileSync(path, "latin1").match(
      /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g,
    );
    const lifetimes = (pems ?? []).slice(0, isAuthority ? undefined : 1).map((pem) => {
      const { validFrom, validTo } = new X509Certificate(pem);
      return { createdAtMs: Date.parse(validFrom), expiresAtMs: Date.parse(validTo) };
    });
    return lifetimes.toSorted((a, b) => b.expiresAtMs - a.expiresAtMs)[0];
  } catch {
    return undefined;
  }
}

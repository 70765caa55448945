/**
 * The part that warns before the operator's certificate for HTTPS expires. Heddle renews its own certificates, but cannot
 * renew this one. A file that cannot be used is reported by its reader (api/http/pem-files.ts).
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { type ComponentStatus, httpsRefreshMs, problemRows } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { formatAge } from "../../../base/text/index.ts";
import { fabricStatusLimits } from "../limits.ts";
import type { ProcessOptions } from "../options.ts";

interface Context {
  readonly options: Pick<ProcessOptions, "https">;
  readonly clock: Clock;
  /** Set on the agent of `heddle up`, whose server has this part already. */
  readonly server?: unknown;
}

export const httpsCertificatePart = {
  name: "https",
  open({ options, clock, server }: Context) {
    const file = server ? undefined : options.https?.certFile;
    if (file === undefined) return {};
    let rows: readonly ComponentStatus[] = [];
    let readAtMs = Number.NEGATIVE_INFINITY;
    return {
      status() {
        if (clock.monotonicMs() - readAtMs < httpsRefreshMs) return rows;
        readAtMs = clock.monotonicMs();
        rows = expiryRows(file, clock.wallMs()) ?? rows;
        return rows;
      },
    };
  },
};

/** Returns undefined if the file cannot be read: the listener then keeps its previous certificate too. */
function expiryRows(file: string, nowMs: number): readonly ComponentStatus[] | undefined {
  try {
    const { validFrom, validTo } = new X509Certificate(readFileSync(file));
    const fromMs = Date.parse(validFrom);
    const toMs = Date.parse(validTo);
    if (toMs - nowMs > Math.min(fabricStatusLimits.httpsWarningMs, (toMs - fromMs) / 6)) return [];
    const end = toMs > nowMs ? `expires in ${formatAge(toMs - nowMs)}` : "has expired";
    const summary = `the certificate ${file} ${end}`;
    return problemRows("https", [{ code: "https-expiring", summary, fix: "replace the file and its key" }]);
  } catch {
    return undefined;
  }
}

/**
 * The view `trust`: the authorities that agents must trust, and which of them signs. It has one item, or none if the
 * authority is lost.
 */

import { detach } from "../../../base/defects/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { Store } from "../../../store/index.ts";
import type { CertificateIssuer } from "../../trust/certificate-issuer.ts";
import { trustSummary } from "../../trust/trust-summary.ts";
import { authoritiesItem, trustView } from "../../view-items.ts";
import type { ViewSource } from "./view-source.ts";

export function trustViewSource(trust: CertificateIssuer, store: Pick<Store, "range">): ViewSource {
  return {
    prefix: trustView,
    async open(_rest, sink) {
      const load = async () => {
        const { revision } = await store.range(trustView, { limit: 1, keysOnly: true });
        const summary = await trust.authorities.state().then(trustSummary, (error: unknown) => {
          if (isFabricError(error, "CONTROL_AUTHORITY_LOST")) return undefined;
          throw error;
        });
        sink.load(revision, new Map(summary && [[authoritiesItem, JSON.stringify(summary)]]));
      };
      await load();
      // If loading fails, the next change loads everything again. At the latest, an agent learns of the change when it
      // renews its certificate.
      const stop = trust.authorities.onChange(() =>
        detach(
          "load the view of authorities",
          load().catch(() => undefined),
        ),
      );
      return { caughtUp: async () => undefined, close: stop };
    },
  };
}

/** Words the failures of upstream name servers for the row `upstream dns`. Pure. */
import type { Problem } from "../../../base/problems/index.ts";
import { someOf } from "../../../base/text/index.ts";
import type { DnsStats } from "../../../dns/index.ts";

type Failing = NonNullable<DnsStats["forward"]["failing"]>[number];

/**
 * A host without an uplink still has servers in /etc/resolv.conf, so those count only when they are missed. A server
 * that an operator has named always counts.
 *
 * @param all of both listeners, which ask the same servers
 * @param isUpstreamGiven the agent runs with `--upstream`
 */
export function upstreamFindings(all: readonly Failing[], isUpstreamGiven: boolean): Problem[] {
  const counted = all.filter(({ zones, isMissed }) => isMissed || isUpstreamGiven || !zones.includes(""));
  return [...new Map(counted.map((each) => [`${each.server} ${each.isStub}`, each])).values()].map(
    ({ server, kind, zones, isStub, hasOther }) => {
      const isDefault = zones.includes("");
      const fault = kind === "silent" ? "does not answer" : "answers only with errors";
      const names = isDefault ? "outside names" : `names below ${someOf(zones)}`;
      const effect = hasOther ? `${names} depend on the remaining servers` : `${names} do not resolve`;
      const option = isDefault ? "--upstream" : "--forward";
      const source = isStub
        ? "the keys of its stub zone"
        : isDefault && !isUpstreamGiven
          ? "/etc/resolv.conf"
          : `${option} and restart the agent`;
      return {
        code: "dns-upstream-failing",
        summary: `name server ${server} ${fault}, so ${effect}`,
        fix: `repair that server or the network to it; if it is retired, replace it in ${source}`,
      };
    },
  );
}

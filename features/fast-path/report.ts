/** The row `fast path` of `heddle status`, and its metrics. No state is `failed`, because the normal path remains. */
import { type ComponentStatus, counter, gauge, type Metric, statusRow } from "../../api/index.ts";
import { faultOfMessage } from "../../base/errors/index.ts";
import { count, formatNumber, someOf } from "../../base/text/index.ts";
import type { HostUses } from "../../host/index.ts";
import type { FastPathStatus, FastPathUnknown } from "./kernel/index.ts";

const name = "fast path";
const code = "fast-path-failing";
const asideMax = 32;

export function fastPathComponent(status: FastPathStatus): ComponentStatus {
  const { isActive, hits, misses, uplinks, containers, shaped, problems } = status;
  const aside = asideOf(status);
  const details = { active: isActive, hits, misses, uplinks, containers, shaped, aside };
  const [problem] = problems;
  if (problem) {
    const facts = { kind: "kernel", isActive, what: problem.what, ...faultOfMessage(problem) } as const;
    return statusRow(name, [{ code, facts }], { details });
  }
  const [first] = aside;
  const further =
    aside.length > 1 ? `, and ${count(aside.length - 1, "further thing")} (see \`heddle doctor\`)` : "";
  const clauses = [
    ...(isActive
      ? [`active on ${someOf([count(containers, "container link"), ...uplinks])}`, hitRate(hits, misses)]
      : ["not active"]),
    ...(first
      ? [`${first.extent} take the normal path, because the cache does not know ${first.what}${further}`]
      : []),
  ];
  return { name, state: "ok", summary: clauses.join("; "), details };
}

/** The things for which the cache steps aside, the widest first. */
export function asideOf({ unknowns }: FastPathStatus): NonNullable<HostUses["fastPathAside"]> {
  return unknowns
    .slice(0, asideMax)
    .map(({ what, reach, name }) => ({ what, ...extentOf(reach), ...(name && { name }) }));
}

function extentOf(reach: FastPathUnknown["reach"]) {
  if (reach.kind === "links")
    return { extent: `packets through ${someOf(reach.names)}`, cost: "some" } as const;
  if (reach.kind === "tunnel") return { extent: "the outer packets of VXLAN", cost: "tunnel" } as const;
  return { extent: "all packets", cost: "all" } as const;
}

function hitRate(hits: number, misses: number): string {
  const total = hits + misses;
  if (total === 0) return "no packets yet";
  return `hit rate ${(Math.floor((1000 * hits) / total) / 10).toFixed(1)}% of ${formatNumber(total)} packets`;
}

/** A host may boot an older kernel than the one on which it was set up, which is no problem. */
export function idleComponent(cause: string): ComponentStatus {
  const summary = `not active, so packets take the normal path: ${cause}`;
  return { name, state: "ok", summary, details: { active: false } };
}

export function refusedComponent(error: string): ComponentStatus {
  return statusRow(name, [{ code, facts: { kind: "refused", error } }], { details: { active: false } });
}

export function leftoverComponent(error: string): ComponentStatus {
  return statusRow(name, [{ code, facts: { kind: "leftover", error } }], { details: { active: false } });
}

/** `status` is undefined if the kernel has refused the programs. */
export function fastPathMetrics(status: FastPathStatus | undefined): readonly Metric[] {
  const { isActive = false, hits = 0, misses = 0 } = status ?? {};
  return [
    gauge(
      "heddle.fast_path.active",
      "1 while the fast path is active; only with --fast-path",
      Number(isActive),
    ),
    counter("heddle.fast_path.hits.total", "Packets that the fast path forwarded", hits),
    counter(
      "heddle.fast_path.misses.total",
      "Packets of established flows that took the normal path",
      misses,
    ),
  ];
}

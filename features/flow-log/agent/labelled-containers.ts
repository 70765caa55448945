/** Lists this node's containers with their stable labels and their lookups, for `heddle policy suggest`. Those with unknown labels are left out. */
import type { LabelledContainer } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import type { PolicyEndpoint } from "../../policy/kernel/filter-input.ts";
import { flowLogLimits } from "../collector/limits.ts";
import type { FlowsQuestion } from "../collector/questions.ts";
import type { ContainerHistory } from "./container-history.ts";
import type { PortRange } from "./port-range.ts";
import { stableLabels } from "./stable-labels.ts";

type Lookups = NonNullable<LabelledContainer["lookups"]>;

export interface NodeContainers {
  readonly node: string;
  readonly nowMs: number;
  readonly endpoints: readonly PolicyEndpoint[];
  readonly history: Pick<ContainerHistory, "at" | "current" | "ended">;
  readonly lookupsOf: (ip: Ip, leasedAtMs: number) => Lookups;
  readonly portRangeOf: (ip: Ip) => Promise<PortRange>;
}

/** The rest of a report is for its counts and flows. */
const bytesMax = flowLogLimits.flowReportMaxBytes * 0.9;

export async function labelledContainers(
  { node, nowMs, endpoints, history, lookupsOf, portRangeOf }: NodeContainers,
  { keys, max }: NonNullable<FlowsQuestion["labels"]>,
): Promise<{ readonly containers: LabelledContainer[]; readonly gaps: readonly string[] }> {
  const described = (
    { network, ips, labels, ownLabels, pod }: PolicyEndpoint,
    name: string | undefined,
    sinceMs: (ip: Ip) => number,
    portRange: PortRange,
  ): LabelledContainer[] => {
    if (name === undefined || !labels || pod === "unknown") return [];
    const place = pod && { pod: { cluster: pod.cluster, namespace: pod.namespace } };
    return [
      {
        node,
        network,
        name,
        addresses: [...ips],
        ...(ips[0] && { startedAtMs: sinceMs(ips[0]) }),
        ...(portRange && { portRange }),
        ...stableLabels(pod?.labels ?? ownLabels ?? labels, keys),
        ...(place ?? { lookups: joined(ips.map((ip) => lookupsOf(ip, sinceMs(ip)))) }),
      },
    ];
  };
  const running: LabelledContainer[] = [];
  const sinceMs = (ip: Ip) => history.current(ip)?.sinceMs ?? 0;
  // One namespace at a time, because each takes two descriptors.
  for (const each of endpoints) {
    const [ip] = each.ips;
    if (ip) running.push(...described(each, history.at(ip, nowMs).name, sinceMs, await portRangeOf(ip)));
  }
  const ended: LabelledContainer[] = [];
  for (const { endpoint, ip, name, sinceMs, untilMs, portRange } of history.ended.toReversed()) {
    const [container] = endpoint
      ? described({ ...endpoint, ips: [ip] }, name, () => sinceMs, await portRange)
      : [];
    if (container) ended.push({ ...container, hasEnded: true, endedAtMs: untilMs });
  }
  let bytes = 0;
  const fits = (size: number) => {
    if (bytes + size > bytesMax) return false;
    bytes += size;
    return true;
  };
  const listed: LabelledContainer[] = [...running, ...ended].slice(0, max);
  const firstLeftOut = listed.findIndex((container) => !fits(sizeOf(withoutNames(container)) + 1));
  const kept = firstLeftOut < 0 ? listed : listed.slice(0, firstLeftOut);
  // Labels come first. The shortest lists of names get the remaining room, those of running containers before others.
  const whole = new Set(
    kept
      .map((container) => ({ container, size: sizeOf(container) - sizeOf(withoutNames(container)) }))
      .sort(
        (a, b) => Number(a.container.hasEnded ?? 0) - Number(b.container.hasEnded ?? 0) || a.size - b.size,
      )
      .filter(({ size }) => fits(Math.max(size, 0)))
      .map(({ container }) => container),
  );
  const containers = kept.map((container) => (whole.has(container) ? container : withoutNames(container)));
  return {
    containers,
    gaps: containers.length < running.length ? ["it has too many containers to report all labels"] : [],
  };
}

/** A query counts for each address of its container, so the first list has all names. */
function joined([first = { answered: [], failed: [] }, ...others]: readonly Lookups[]): Lookups {
  return {
    ...first,
    ...(others.some(({ lacksAddresses }) => lacksAddresses) && { lacksAddresses: true }),
  };
}

function withoutNames(container: LabelledContainer): LabelledContainer {
  const { lookups } = container;
  return lookups
    ? { ...container, lookups: { ...lookups, answered: [], failed: [], isFull: true } }
    : container;
}

function sizeOf(container: LabelledContainer): number {
  return Buffer.byteLength(JSON.stringify(container));
}

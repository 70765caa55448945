/** Lists this node's containers with their stable labels, for `heddle policy suggest`. Those with unknown labels are left out. */
import type { LabelledContainer } from "../../../api/index.ts";
import type { PolicyEndpoint } from "../../../overlay/index.ts";
import { flowLogLimits } from "../../process/flows/limits.ts";
import type { FlowsQuestion } from "../../process/flows/questions.ts";
import type { ContainerHistory } from "./container-history.ts";
import { stableLabels } from "./stable-labels.ts";

interface NodeContainers {
  readonly node: string;
  readonly nowMs: number;
  readonly endpoints: readonly PolicyEndpoint[];
  readonly history: Pick<ContainerHistory, "at" | "ended">;
}

/** The rest of a report is for its counts and flows. */
const bytesMax = flowLogLimits.flowReportMaxBytes * 0.9;

export function labelledContainers(
  { node, nowMs, endpoints, history }: NodeContainers,
  { keys, max }: NonNullable<FlowsQuestion["labels"]>,
): { readonly containers: LabelledContainer[]; readonly gaps: readonly string[] } {
  const described = ({ network, ips, labels, pod }: PolicyEndpoint, name: string | undefined) => {
    if (name === undefined || !labels || pod === "unknown") return [];
    const place = pod && { pod: { cluster: pod.cluster, namespace: pod.namespace } };
    return {
      node,
      network,
      name,
      addresses: [...ips],
      ...stableLabels(pod?.labels ?? labels, keys),
      ...place,
    };
  };
  const running = endpoints.flatMap((each) =>
    described(each, each.ips[0] && history.at(each.ips[0], nowMs).name),
  );
  const ended = history.ended
    .toReversed()
    .flatMap(({ endpoint, ip, name }) => (endpoint ? described({ ...endpoint, ips: [ip] }, name) : []))
    .map((container) => ({ ...container, hasEnded: true as const }));
  let bytes = 0;
  const containers = [...running, ...ended].slice(0, max).filter((container) => {
    bytes += Buffer.byteLength(JSON.stringify(container)) + 1;
    return bytes <= bytesMax;
  });
  return {
    containers,
    gaps: containers.length < running.length ? ["it has too many containers to report all labels"] : [],
  };
}

/** The row `podman` of the status: what the containers of podman's netavark backend lack, and why. Pure. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { OwnedProblem, Problem } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import type { Owners } from "../../../daemon/agent/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import { type AttachRequest, containerName } from "../../../plugins/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import { containerProblem } from "../problems.ts";
import type { Registrar } from "../registrar/registrar.ts";

const problemsPerKindMax = 3;

export interface PodmanFacts {
  readonly requests: readonly AttachRequest[];
  /** The ids of the containers that have an IPv6 address in the fabric, and no IPv4 address. */
  readonly ipv6Only?: ReadonlySet<string>;
  readonly policies: readonly NetworkPolicy[];
  readonly services: number;
  /** Absent if this part registers nothing. */
  readonly registrar?: Pick<ReturnType<Registrar["status"]>, "engine" | "problems"> & {
    readonly ignored?: string;
  };
}

/** Empty on a node without containers of podman. */
export function podmanRows(facts: PodmanFacts): readonly ComponentStatus[] {
  const { requests, services } = facts;
  if (requests.length + services === 0) return [];
  const containers = new Set(requests.map(({ containerId }) => containerId)).size;
  const problems = [labelProblems, serviceProblems, nameProblems].flatMap((find) =>
    find(facts).slice(0, problemsPerKindMax),
  );
  const lead = `${count(containers, "container or pod", "containers and pods")}, ${count(services, "service")}${facts.registrar?.ignored ?? ""}`;
  return [statusRow("podman", problems, { lead, details: { containers, services } })];
}

/** Examines each tenant's containers with its own policies. The registrar reports the problems of their services itself. */
export function podmanTenantProblems(owners: Owners, facts: PodmanFacts): OwnedProblem[] {
  const ownerOf = ({ network }: { readonly network: string }) => owners.tenancy.ofNetwork(network);
  const found = owners.each(facts.requests, ownerOf, (requests, tenant) =>
    podmanRows({
      ...facts,
      requests,
      policies: facts.policies.filter((policy) => ownerOf(policy) === tenant),
      services: 0,
      ...(facts.registrar && { registrar: { ...facts.registrar, problems: [] } }),
    }),
  );
  // These fixes change the network, podman's networks or the agent.
  return found.map((each) =>
    each.code === "podman-names" ? { ...each, fix: `with the operator's help, ${each.fix}` } : each,
  );
}

/** Returns a problem per key, for the containers that have it. */
function grouped<Key extends string>(
  requests: readonly AttachRequest[],
  keyOf: (request: AttachRequest) => Key | false | undefined,
  problemOf: (names: readonly string[], key: Key) => Problem,
): Problem[] {
  return [...Map.groupBy(requests, keyOf)].flatMap(([key, group]) =>
    key ? problemOf([...new Set(group.map(containerName))].sort(), key) : [],
  );
}

function labelProblems({ requests, policies }: PodmanFacts): Problem[] {
  if (policies.length === 0) return [];
  const code = "podman-labels-unknown";
  return [
    ...grouped(
      requests,
      ({ podman }) => !podman && "earlier",
      (names, kind) => ({ code, facts: { kind, names } }),
    ),
    ...grouped(
      requests,
      ({ podman }) => !podman?.labels && podman?.failure,
      (names, failure) => ({ code, facts: { kind: "failed", names, failure } }),
    ),
  ];
}

function serviceProblems({ requests, policies, services, registrar }: PodmanFacts): Problem[] {
  if (!registrar) return [];
  if (registrar.engine === "connected") return registrar.problems.map(containerProblem);
  const code = "podman-socket-missing";
  const found = grouped(
    requests,
    ({ podman, network }) =>
      podman?.asksForService
        ? "services"
        : podman?.isPod && policies.some((policy) => policy.network === network) && "labels",
    (names, loss) => ({ code, facts: { loss, names } }),
  );
  return found.length === 0 && services > 0 ? [{ code, facts: { loss: "updates", names: [] } }] : found;
}

function nameProblems({ requests, ipv6Only }: PodmanFacts): Problem[] {
  const code = "podman-names";
  const beside = (upstream: "other" | "none") =>
    grouped(
      requests,
      ({ podman }) => podman?.aardvark?.upstream === upstream && podman.aardvark.network,
      (names, network) => ({ code, facts: { kind: "beside", names, network, upstream, dns: gateway4 } }),
    );
  return [
    ...grouped(
      requests,
      ({ containerId }) => ipv6Only?.has(containerId) && "ipv6",
      (names, kind) => ({ code, facts: { kind, names } }),
    ),
    ...beside("other"),
    ...beside("none"),
    ...grouped(
      requests,
      ({ podman }) => podman?.ownDns !== undefined && "own",
      (names, kind) => ({ code, facts: { kind, names } }),
    ),
  ];
}

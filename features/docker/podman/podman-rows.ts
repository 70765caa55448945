/** The row `podman` of the status: what the containers of podman's netavark backend lack, and why. Pure. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { faultOfMessage } from "../../../base/errors/index.ts";
import { type OwnedProblem, type Problem, problemOfFault } from "../../../base/problems/index.ts";
import { count, shellWord, someOf } from "../../../base/text/index.ts";
import type { Owners } from "../../../daemon/agent/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import { type AttachRequest, containerName } from "../../../plugins/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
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
function grouped(
  requests: readonly AttachRequest[],
  keyOf: (request: AttachRequest) => string | false | undefined,
  problemOf: (names: string, key: string) => Problem,
): Problem[] {
  return [...Map.groupBy(requests, keyOf)].flatMap(([key, group]) =>
    key ? problemOf(someOf([...new Set(group.map(containerName))].sort()), key) : [],
  );
}

function labelProblems({ requests, policies }: PodmanFacts): Problem[] {
  if (policies.length === 0) return [];
  const code = "podman-labels-unknown";
  return [
    ...grouped(
      requests,
      ({ podman }) => !podman && "earlier",
      (names) => ({
        code,
        summary: `policies ignore the labels of ${names}, which started under an earlier release of Heddle`,
        fix: "restart these containers",
      }),
    ),
    ...grouped(
      requests,
      ({ podman }) => !podman?.labels && podman?.failure,
      (names, failure) => ({
        code,
        summary: `podman did not report the labels of ${names} (${JSON.stringify(failure)}), so policies that select by labels close them`,
        fix: "restart these containers; if that does not help, give their labels as in `--network NAME:app=web`, or with the CNI backend as in `CNI_ARGS=app=web podman …`",
      }),
    ),
  ];
}

function serviceProblems({ requests, policies, services, registrar }: PodmanFacts): Problem[] {
  if (!registrar) return [];
  if (registrar.engine === "connected")
    return registrar.problems.map(({ container, problem, fix }) =>
      problemOfFault(
        "registration-unusable",
        faultOfMessage({ message: `${container}: ${problem}`, fix }),
        "correct that container",
      ),
    );
  const socketProblem = (effect: string): Problem => ({
    code: "podman-socket-missing",
    summary: `podman's socket does not respond, so ${effect}`,
    fix: "run `systemctl enable --now podman.socket`",
  });
  const found = grouped(
    requests,
    ({ podman, network }) =>
      podman?.asksForService
        ? "Heddle cannot register the services of"
        : podman?.isPod &&
          policies.some((policy) => policy.network === network) &&
          "policies miss the labels of the containers in",
    (names, effect) => socketProblem(`${effect} ${names}`),
  );
  return found.length === 0 && services > 0 ? [socketProblem("its services may be outdated")] : found;
}

function nameProblems({ requests, ipv6Only }: PodmanFacts): Problem[] {
  const code = "podman-names";
  const beside = (upstream: "other" | "none", fix: (network: string) => string) =>
    grouped(
      requests,
      ({ podman }) => podman?.aardvark?.upstream === upstream && podman.aardvark.network,
      (names, network) => ({
        code,
        summary: `names of Heddle or of podman's network ${network} do not resolve in ${names}, because each has its own name server`,
        fix: fix(network),
      }),
    );
  return [
    ...grouped(
      requests,
      ({ containerId }) => ipv6Only?.has(containerId) && "ipv6",
      (names) => ({
        code,
        summary: `no name resolves in ${names}, because Heddle's name server needs IPv4`,
        fix: "add an IPv4 pool with `heddle network update NAME --pool CIDR`, and restart these containers",
      }),
    ),
    ...beside(
      "other",
      (network) =>
        `make Heddle the only upstream with \`podman network update --dns-add ${shellWord(gateway4)} ${shellWord(network)}\`, and restart these containers`,
    ),
    ...beside(
      "none",
      (network) =>
        `recreate ${network} with --disable-dns, or as a network of Heddle with --policy internal, which has names`,
    ),
    ...grouped(
      requests,
      ({ podman }) => podman?.ownDns !== undefined && "own",
      (names) => ({
        code,
        summary: `Heddle's names do not resolve together with the --dns servers of ${names}`,
        fix: "recreate these containers without --dns, and give those servers to the agent as `forward` or `upstream`",
      }),
    ),
  ];
}

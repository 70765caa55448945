/** `heddle policy suggest`: the policies on standard output, and on standard error whatever makes them incomplete. */
import type { ApiClient } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { count, formatAge } from "../../base/text/index.ts";
import {
  type Choice,
  isChosen,
  judgeBy,
  Observation,
  type SuggestedPolicy,
  suggestionYaml,
  suggestPolicies,
  unwatchedJobs,
} from "../../features/index.ts";
import { isLabelKey, isLabelValue, type ListedPolicy, policyOf } from "../../policy/index.ts";
import { connect } from "../connection.ts";
import { keyValues } from "../key-values.ts";
import { duration, type RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { readFlows } from "./flows.ts";
import { nameOf, policiesPath, warn } from "./policy.ts";

export interface SuggestOptions extends RemoteOptions {
  readonly network?: string;
  readonly selector?: readonly string[];
  readonly for?: string;
  readonly portless?: boolean;
}

export async function suggest(names: readonly string[], options: SuggestOptions): Promise<void> {
  const choice = choiceOf(names, options);
  const forMs = options.for === undefined ? undefined : duration("--for", options.for);
  const client = connect(options);
  if (choice.network !== undefined) await assertNetworkExists(client, choice.network);
  const observation = new Observation((query) => readFlows(client, query), choice);
  const beginMs = systemClock.wallMs();
  const cursor = await observation.begin(forMs !== undefined);
  const period =
    forMs === undefined
      ? "the last two minutes at most; --for watches longer"
      : `a watch of ${formatAge(await watch(observation, cursor, forMs, choice))}`;
  const { containers, flows } = observation;
  const [existing, networks] = await Promise.all([
    orError(client.json<readonly ListedPolicy[]>("GET", policiesPath)),
    orError(client.networks()),
  ]);
  const isClosed =
    isFabricError(existing) || isFabricError(networks)
      ? undefined
      : judgeBy(existing.map(policyOf), networks);
  const { policies, notes, ...suggestion } = suggestPolicies(containers, flows, choice, isClosed);
  const jobs = unwatchedJobs(observation, choice, { beginMs, isWatch: forMs !== undefined });
  const own = [...suggestion.gaps, ...jobs.gaps];
  const missing = names.filter(
    (name) => !containers.some((each) => isChosen(each, { ...choice, names: [name] })),
  );
  const gaps = [...observation.gaps, ...own, ...missing.map((name) => `no container ${name} was found`)];
  // After an incomplete observation, the containers may well exist.
  if (policies.length === 0 && observation.gaps.length === 0 && own.length === 0) {
    warn([...gaps, ...jobs.warnings]);
    throw new FabricError(
      "CLI_NOT_FOUND",
      "suggest policies: no container matches; check names and labels; `heddle network show` lists containers",
    );
  }
  const warnings = [
    ...gaps.map((gap) => `incomplete: ${gap}`),
    ...jobs.warnings,
    ...replacements(existing, policies),
  ];
  const heading = [`Suggested from the records of audit policies and from ${period}.`, ...warnings];
  print(options, { policies, gaps }, () => suggestionYaml(heading, policies));
  warn([...warnings, ...notes, ...(policies.length === 0 ? ["no policy was written"] : [])]);
  if (gaps.length > 0) process.exitCode = 1;
}

/** Returns the time for which it has watched. A second signal ends the process, as usual. */
async function watch(
  observation: Observation,
  cursor: string,
  forMs: number,
  choice: Choice,
): Promise<number> {
  const stop = new AbortController();
  const abort = () => stop.abort();
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, abort);
  const running = observation.containers.filter((each) => !each.hasEnded && isChosen(each, choice));
  warn([
    `watching ${count(running.length, "container")} for ${formatAge(forMs)}; Ctrl-C ends the watch early`,
  ]);
  const startMs = systemClock.monotonicMs();
  await observation.watch(cursor, forMs, systemClock, stop.signal);
  for (const signal of ["SIGINT", "SIGTERM"]) process.off(signal, abort);
  return Math.min(forMs, systemClock.monotonicMs() - startMs);
}

/** @throws CLI_USAGE */
function choiceOf(names: readonly string[], { network, selector, portless }: SuggestOptions): Choice {
  const labels = keyValues(
    "--selector",
    selector?.flatMap((each) => each.split(",")),
  );
  const invalid = Object.entries(labels).find(([key, value]) => !isLabelKey(key) || !isLabelValue(value));
  if (invalid)
    throw new FabricError(
      "CLI_USAGE",
      `read --selector ${JSON.stringify(invalid.join("="))}: expected KEY=VALUE in Kubernetes' syntax of labels`,
    );
  if (network === undefined && selector === undefined && names.length === 0)
    throw new FabricError(
      "CLI_USAGE",
      "suggest policies: no container is chosen; give --network, --selector or names",
    );
  return { network, labels, names, admitsPortless: portless };
}

/** A long watch of a misspelt network would find nothing. Without a server, the watch goes ahead. @throws IPAM_NETWORK_NOT_FOUND */
async function assertNetworkExists(client: ApiClient, network: string): Promise<void> {
  const networks = await orError(client.networks());
  if (!isFabricError(networks) && networks.every(({ name }) => name !== network))
    throw new FabricError(
      "IPAM_NETWORK_NOT_FOUND",
      `suggest policies: there is no network ${JSON.stringify(network)}; see \`heddle network ls\``,
    );
}

/** The existing policy may have rules for rare work, and applying in audit mode would lift an enforced one. */
function replacements(
  existing: readonly ListedPolicy[] | FabricError,
  suggested: readonly SuggestedPolicy[],
): readonly string[] {
  const names = new Set(suggested.map(({ policy }) => nameOf(policy)));
  if (names.size === 0) return [];
  if (isFabricError(existing))
    return [`could not check whether applying this replaces enforced policies: ${existing.message}`];
  return existing
    .filter((policy) => names.has(nameOf(policy)))
    .map(
      (policy) =>
        `applying this replaces the ${policyOf(policy).isAudit ? "audit" : "enforced"} policy ${nameOf(policy)} and its rules`,
    );
}

function orError<T>(answer: Promise<T>): Promise<T | FabricError> {
  return answer.catch((error: unknown) => {
    if (isFabricError(error)) return error;
    throw error;
  });
}

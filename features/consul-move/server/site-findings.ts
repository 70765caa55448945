/** The obstacles and losses that concern the hosts and the site as a whole. */
import { formatDuration, shellWord, someOf } from "../../../base/text/index.ts";
import { declaredSetsIn, declaredSetsPrefix } from "../../../registry/index.ts";
import type { ConsulApi } from "../consul-api.ts";
import { readMembers } from "../consul-members.ts";
import {
  type ConsulUnit,
  type Findings,
  type HostReport,
  loss,
  type Question,
  type Stage,
} from "../messages.ts";
import type { Sides } from "./importer.ts";
import { type SiteHosts, type Survey, withoutOption } from "./site-hosts.ts";
import { lossesOfWayBack, siteLosses } from "./site-losses.ts";

const copiedSections = ["keys", "queries", "services"];
const withoutUnit =
  "Consul has no systemd unit that Heddle can replace; before the finish, stop it and keep it from starting, as by `docker rm -f`, but stop no unit, because that also stops the units that require it";

/** Returns the findings for a switch away from this stage. @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function siteFindings(
  { consul, registry, store }: Sides,
  survey: Survey,
  stage: Stage,
): Promise<Findings> {
  const members = await uncoveredMembers(consul, survey);
  const onHosts = hostFindings(survey.reports, "survey");
  const { withoutConsul = [], down = [] } = Object.groupBy(
    [...survey.silent].filter(([node]) => !members.has(node)),
    ([, why]) => (why === withoutOption ? "withoutConsul" : "down"),
  );
  const obstacles = [
    ...members.values(),
    ...down.map(([node, why]) => `node ${node} could return on the wrong side: ${why}`),
    ...onHosts.obstacles,
    ...tenantObstacles(registry),
    ...(stage === "beside" ? await setsWithConsulsData(store) : []),
  ];
  const ofSite = await (stage === "beside"
    ? siteLosses(consul, registry.datacenter)
    : lossesOfWayBack(
        consul,
        withoutConsul.map(([node]) => node),
      ));
  return { obstacles, losses: [...ofSite, ...onHosts.losses] };
}

/** Tenants also prevent an import, because a tenant would own the entries of Consul that have its prefix. */
export function tenantObstacles({ acl }: Sides["registry"]): string[] {
  if (acl.tenants.size === 0) return [];
  return [
    "the fabric has tenants, which Consul's tokens would not keep apart; remove them until the move is finished",
  ];
}

/** Returns the obstacle if a hold would outlast the sessions. */
export function tooLong(estimateMs: number, holdMs: number): string[] {
  if (estimateMs <= holdMs) return [];
  return [
    `requests would wait about ${formatDuration(estimateMs)}, but the sessions allow ${formatDuration(holdMs)}; delete unused keys, or give the sessions a longer TTL`,
  ];
}

/** Returns the changes of the finish on the hosts, the reasons against it, and what the operator must know before it. */
export function planFinish({ reports, silent }: Survey) {
  const byHand = ofHosts(reports, ({ survey }) => (survey?.isConsulUp && !survey.unit ? [withoutUnit] : []));
  const down = [...silent].flatMap(([node, why]) => (why === withoutOption ? [] : `node ${node}: ${why}`));
  const ofUnits = (textsOf: (unit: ConsulUnit) => string[]) =>
    ofHosts(reports, ({ survey }) => survey?.unit && textsOf(survey.unit));
  const warnings = ofUnits(({ name, dependants }) =>
    dependants.length > 0
      ? [`leave Consul to the finish, because stopping ${name} also stops ${someOf(dependants, 10)}`]
      : [],
  );
  const changes = ofUnits(({ name, files }) => [
    `kill Consul, and keep ${name} active as a stand-in that starts after Heddle`,
    `refuse a stop or restart of ${name} from then on, so configuration management must reload it instead`,
    ...files.map((path) => `write ${path}`),
  ]);
  return { changes, obstacles: [...byHand, ...down], notes: [...byHand, ...warnings] };
}

/** The servers restore the members of a set, which would replace the values that came from Consul. */
async function setsWithConsulsData(store: Sides["store"]): Promise<string[]> {
  const { items } = await store.range(declaredSetsPrefix);
  return [...declaredSetsIn(items)].flatMap(([name, { members }]) => {
    const sections = members.map(({ section }) => section);
    const shared = copiedSections.filter((section) => sections.includes(section));
    if (shared.length === 0) return [];
    return `set ${name} declares ${shared.join(" and ")}, for which Consul is the authority; take them out of its file until the switch, or run \`heddle set rm\` if it has nothing else`;
  });
}

/** Names a finding once, with all hosts that have it. */
function ofHosts(
  reports: Survey["reports"],
  textsOf: (report: HostReport) => readonly string[] | undefined,
): string[] {
  const pairs = [...reports].flatMap(([node, report]) =>
    (textsOf(report) ?? []).map((text) => ({ node, text })),
  );
  return [...Map.groupBy(pairs, ({ text }) => text)].map(
    ([text, found]) => `on ${someOf(found.map(({ node }) => node))}: ${text}`,
  );
}

function hostFindings(reports: Survey["reports"], part: "survey" | "comparison"): Findings {
  const names = new Set(
    reports.values().flatMap((report) => report[part]?.losses.map(({ name }) => name) ?? []),
  );
  const losses = [...names].flatMap((name) =>
    ofHosts(reports, (report) =>
      report[part]?.losses.flatMap((each) => (each.name === name ? each.text : [])),
    ).map((text) => loss(name, text)),
  );
  return { obstacles: ofHosts(reports, (report) => report[part]?.obstacles), losses };
}

/** Lets each host ask both sides the same questions, and then the next host. A difference between hosts counts if it repeats. */
export async function compareSite(
  hosts: SiteHosts,
  survey: Survey,
  key: Question["key"],
  isRepeated = false,
): Promise<Findings> {
  const { reports, silent } = await hosts.ask([...survey.reports.keys()], { wants: "comparison", key });
  const { obstacles, losses } = hostFindings(reports, "comparison");
  const fromAfar = await askNextHosts(hosts, survey, key, ({ node, answers }) =>
    Object.entries(answers).flatMap(([id, hasAnswer]) =>
      reports.get(node)?.comparison?.answers[id] === !hasAnswer
        ? `other machines get ${hasAnswer ? "an" : "no"} answer for ${id}, unlike from Heddle`
        : [],
    ),
  );
  if (fromAfar.length > 0 && !isRepeated) return compareSite(hosts, survey, key, true);
  return { obstacles: [...new Set([...reasonsOf(silent), ...obstacles, ...fromAfar])], losses };
}

/** Returns an obstacle for each port of a redirected host at which Consul itself still answers. */
export function bypasses(hosts: SiteHosts, survey: Survey): Promise<string[]> {
  return askNextHosts(hosts, survey, undefined, ({ direct }) =>
    direct.map((port) => `other machines reach Consul at port ${port} past the redirect`),
  );
}

async function askNextHosts(
  hosts: SiteHosts,
  survey: Survey,
  key: Question["key"],
  faultsOf: (ofNext: NonNullable<HostReport["ofNext"]>) => string[],
): Promise<string[]> {
  const all = [...survey.reports.values()].flatMap((report) => report.survey?.ports ?? []);
  const ports = [...new Map(all.map((each) => [each.protocol + each.port, each])).values()];
  const { reports, silent } = await hosts.ask([...survey.reports.keys()], { wants: "next", key, ports });
  const fix = "remove the NAT rule or proxy for that port";
  const found = [...reports.values()].flatMap(({ ofNext }) =>
    ofNext ? faultsOf(ofNext).map((text) => `on ${ofNext.node}: ${text}; ${fix}`) : [],
  );
  return [...found, ...reasonsOf(silent)];
}

const reasonsOf = (silent: Survey["silent"]) => [...silent].map(([node, why]) => `node ${node}: ${why}`);

/** Returns an obstacle for each member of Consul whose clients would not take part in a switch, by the name of its node. */
export async function uncoveredMembers(
  consul: ConsulApi,
  { reports, silent }: Survey,
  mayBeStopped = false,
): Promise<Map<string, string>> {
  const obstacles = new Map<string, string>();
  for (const { Name, node, isAlive } of await readMembers(consul)) {
    if (isAlive ? reports.has(node) : mayBeStopped) continue;
    const why = silent.get(node) ?? "no agent of Heddle runs there; join the host with --beside-consul";
    const failed = `has failed, and could return on the wrong side; start it, or run \`consul force-leave ${shellWord(Name)}\` if it is gone for good`;
    obstacles.set(node, `Consul's member ${Name} ${isAlive ? `takes no part: ${why}` : failed}`);
  }
  return obstacles;
}

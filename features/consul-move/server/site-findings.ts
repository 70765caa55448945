/** The obstacles and losses that concern the hosts and the site as a whole. */
import * as z from "zod";
import { formatDuration, shellWord, someOf } from "../../../base/text/index.ts";
import { declaredSetsIn, declaredSetsPrefix } from "../../../registry/index.ts";
import { type ConsulApi, read } from "../consul-api.ts";
import type { Findings, HostReport, Stage } from "../messages.ts";
import { memberStatus, readMembers } from "./consul-members.ts";
import type { Sides } from "./importer.ts";
import { type Survey, withoutOption } from "./site-hosts.ts";
import { siteLosses } from "./site-losses.ts";

const copiedSections = ["keys", "queries", "services"];

/** Returns the findings for a switch away from this stage. @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function siteFindings(
  { consul, registry, store }: Sides,
  survey: Survey,
  stage: Stage,
): Promise<Findings> {
  const members = await uncoveredMembers(consul, survey);
  const others = [...survey.silent].filter(([node]) => !members.has(node));
  const obstacles = [
    ...members.values(),
    ...others.flatMap(([node, why]) =>
      why === withoutOption ? [] : `node ${node} could return on the wrong side: ${why}`,
    ),
    ...ofHosts(survey, (host) => host.obstacles),
    ...tenantObstacles(registry),
  ];
  if (stage === "beside") obstacles.push(...(await setsWithConsulsData(store)));
  const withoutConsul = others.flatMap(([node, why]) => (why === withoutOption ? node : []));
  const ofWayBack =
    withoutConsul.length > 0
      ? [
          `no Consul agent runs on ${someOf(withoutConsul)}: its services stay in Heddle, and its clients can no longer write keys`,
        ]
      : [];
  if (stage !== "beside" && (await read(consul, "/v1/event/list", z.array(z.unknown()).nullable()))?.length)
    ofWayBack.push("watches of events would get Consul's earlier events again; stop their handlers first");
  const ofSite = stage === "beside" ? await siteLosses(consul, registry.datacenter) : ofWayBack;
  return { obstacles, losses: [...ofSite, ...ofHosts(survey, (host) => host.losses)] };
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
export function planFinish(survey: Survey) {
  const byHand = ofHosts(survey, ({ unit, isConsulUp }) =>
    isConsulUp && !unit
      ? [
          "Consul has no systemd unit of its own; before the finish, stop it and keep it from starting, as by `docker rm -f`",
        ]
      : [],
  );
  const silent = [...survey.silent].flatMap(([node, why]) =>
    why === withoutOption ? [] : `node ${node}: ${why}`,
  );
  const warnings = ofHosts(survey, ({ unit }) =>
    unit?.dependants.length
      ? [
          `leave Consul to the finish, because stopping ${unit.name} also stops ${someOf(unit.dependants, 10)}`,
        ]
      : [],
  );
  const changes = ofHosts(survey, ({ unit }) =>
    unit
      ? [
          `kill Consul, and keep ${unit.name} active as a stand-in that starts after Heddle`,
          ...unit.files.map((path) => `write ${path}`),
        ]
      : [],
  );
  return { changes, obstacles: [...byHand, ...silent], notes: [...byHand, ...warnings] };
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
  { reports }: Survey,
  textsOf: (host: NonNullable<HostReport["survey"]>) => readonly string[],
): string[] {
  const pairs = [...reports].flatMap(([node, { survey }]) =>
    (survey ? textsOf(survey) : []).map((text) => ({ node, text })),
  );
  return [...Map.groupBy(pairs, ({ text }) => text)].map(
    ([text, found]) => `on ${someOf(found.map(({ node }) => node))}: ${text}`,
  );
}

/** Returns an obstacle for each member of Consul whose clients would not take part in a switch, by the name of its node. */
async function uncoveredMembers(
  consul: ConsulApi,
  { reports, silent }: Survey,
): Promise<Map<string, string>> {
  const obstacles = new Map<string, string>();
  for (const { Name, Status } of await readMembers(consul)) {
    const node = Name.toLowerCase();
    if (Status === memberStatus.left || (Status === memberStatus.alive && reports.has(node))) continue;
    const why = silent.get(node) ?? "no agent of Heddle runs there; join the host with --beside-consul";
    obstacles.set(
      node,
      Status === memberStatus.alive
        ? `Consul's member ${Name} takes no part: ${why}`
        : `Consul's member ${Name} has failed, and could return on the wrong side; start it, or run \`consul force-leave ${shellWord(Name)}\` if it is gone for good`,
    );
  }
  return obstacles;
}

/** docs/reference/limits.md: the keys under `limits:`, then the fixed limits that a user can meet, with their doc comments. */

import { printQuantity } from "../../../base/text/index.ts";
import { boundsOf } from "../../../cli/config/limit-settings.ts";
import { settableLimits } from "../../../cli/config/settable-limits.ts";
import { listFiles, productFiles } from "../../rules/source-files.ts";
import { limitsOf } from "../limit-comments.ts";
import { sharesOfClients } from "../limit-shares.ts";
import { code, document, prose, table } from "../markdown.ts";

interface Section {
  readonly heading: string;
  readonly folder: string | readonly string[];
  /** Exported numbers, and exported objects of numbers. */
  readonly names: readonly string[];
}

const sections: readonly Section[] = [
  {
    heading: "api",
    folder: ["api/", "features/sets/"],
    names: [
      "defaultHttpLimits",
      "bodyDepthMax",
      "fanoutLimits",
      "pageLimits",
      "loginLimits",
      "setLimits",
      "waitDefaultMs",
      "waitMaxMs",
      "txnBytesMax",
      "streamsMax",
      "flowsShownMax",
      "agentStreamsMax",
      "logQueueBytesMax",
      "profileSecondsMax",
      "heartbeatMs",
      "snapshotBytesMax",
      "snapshotLimits",
      "restoreLimits",
      "tenantTurnLimits",
      "needsMax",
      "filterCharsMax",
      "filterDepthMax",
      "filterStepsMax",
      "filterWorkMax",
      "longBodiesMax",
      "clientTimeoutMs",
      "warningsMax",
      "definitionDepthMax",
      "httpsRefreshMs",
    ],
  },
  { heading: "bgp", folder: "bgp/", names: ["bgpLimits"] },
  { heading: "peers", folder: "features/peers/", names: ["peerLimits"] },
  { heading: "routes", folder: "features/routes/", names: ["routeLimits"] },
  { heading: "cli", folder: "cli/", names: ["reloadTimeoutMs"] },
  { heading: "cli: policy suggest", folder: "features/policy/", names: ["suggestLimits"] },
  { heading: "cli: lock", folder: "cli/", names: ["lockLimits"] },
  {
    heading: "control: server",
    folder: "control/",
    names: ["controlServerLimits", "stoppedNodeAwaitedMs", "groupReportsWaitMs", "policyChangeTakeoverMs"],
  },
  { heading: "control: agent", folder: "control/", names: ["controlClientLimits", "grpcLimits"] },
  { heading: "control: federation", folder: "", names: ["linkLimits", "failbackLimits"] },
  { heading: "control: trust", folder: "control/", names: ["trustLimits", "tlsListenerLimits"] },
  {
    heading: "daemon",
    folder: ["daemon/", "features/"],
    names: [
      "viewCatalogLimits",
      "startingLimits",
      "publicRangesMax",
      "hostWatchLimits",
      "hostChangeLimits",
      "underlayLimits",
      "resourceLimits",
      "reportLimits",
      "learningLimits",
      "observationLimits",
      "fabricStatusLimits",
      "releaseLimits",
      "addressLimits",
      "barrierLimits",
      "backupLimits",
      "flowLogLimits",
      "egressNameLimits",
      "floorLimits",
      "ownDnsLimits",
      "aliasNodesMax",
      "checkLogLimits",
      "nodePathsMax",
      "failingPathsMax",
      "agentTokensMax",
      "definitionFilesMax",
      "definitionPollMs",
      "handOverMs",
      "socketPollMs",
      "policyChangeLimits",
      "filterLimits",
      "policyCopyLimits",
      "policyMembersWaitMs",
      "podWaitMs",
      "podUnknownGraceMs",
      "tokenTtlMs",
      "traceProbeMs",
      "traceLimits",
      "nodeReviewLimits",
      "passLimits",
      "annotationLimits",
      "deletedNodeAliveMs",
    ],
  },
  { heading: "dns", folder: "dns/", names: ["dnsLimitDefaults", "failureLimits"] },
  { heading: "etcd", folder: "daemon/server/replication/member/", names: ["memberLimits"] },
  {
    heading: "files",
    folder: "base/",
    names: ["textBytesMax", "importBytesMax", "yamlLimits", "presenceCheckMs"],
  },
  { heading: "health", folder: "health/", names: ["healthLimits", "probeTimeoutMs", "scriptTimeoutMs"] },
  { heading: "ipam", folder: "ipam/", names: ["ipamLimits"] },
  { heading: "kernel", folder: "kernel/", names: ["kernelLimits"] },
  { heading: "kubernetes", folder: "features/kubernetes/client/", names: ["kubernetesLimits"] },
  {
    heading: "overlay",
    folder: ["overlay/", "features/"],
    names: [
      "filterRetryMs",
      "reconcilerDefaults",
      "paceDefaults",
      "churnLimits",
      "linkReaperDefaults",
      "pathDefaults",
      "pathHistoryMax",
      "restLimits",
      "budgetLimits",
      "monitorLimits",
      "wireguardLimits",
      "attachmentsMaxDefault",
      "serviceSlots",
      "electionLimits",
      "flowLimits",
      "gapLimits",
      "fastPathLimits",
      "samplingLimits",
    ],
  },
  {
    heading: "features: the conntrack table",
    folder: "features/conntrack/room/",
    names: ["conntrackLimits"],
  },
  { heading: "daemon: the ports of tenants", folder: "daemon/agent/tenants/", names: ["portHoldLimits"] },
  { heading: "plugins: CNI", folder: "plugins/", names: ["cniServerLimits"] },
  {
    heading: "plugins: Docker",
    folder: "features/docker/",
    names: [
      "dockerPluginLimits",
      "dockerJournalLimits",
      "dockerPortLimits",
      "pluginServerLimits",
      "collectorLimits",
      "restarterLimits",
      "keptAddressLimits",
      "requesterLimits",
      "restartTurnLimits",
    ],
  },
  { heading: "plugins: endpoints", folder: "plugins/", names: ["endpointLimits"] },
  { heading: "plugins: engine", folder: "features/docker/", names: ["engineLimits"] },
  { heading: "plugins: podman", folder: "features/docker/", names: ["podmanLimits"] },
  { heading: "plugins: registrar", folder: "features/docker/", names: ["registrarLimits"] },
  { heading: "registry: agent", folder: "registry/", names: ["defaultAgentLimits"] },
  { heading: "registry: server", folder: "registry/", names: ["registryLimits", "publicAddressesMax"] },
  { heading: "render", folder: "render/", names: ["renderLimits"] },
  { heading: "round trips", folder: "base/", names: ["roundTripLimits"] },
  { heading: "store", folder: "store/", names: ["defaultStoreLimits"] },
  { heading: "move from Consul", folder: "features/consul-move/", names: ["consulMoveLimits"] },
  { heading: "store: consul", folder: "store/", names: ["consulLimits"] },
  { heading: "store: etcd", folder: "store/", names: ["etcdLimits"] },
];

/** The sections that have the defaults of each group of `ProcessLimits`. */
const sectionsOfGroup: Readonly<Record<string, readonly string[]>> = {
  http: ["api"],
  api: ["api", "registry: server"],
  registry: ["registry: server"],
  ipam: ["ipam"],
  controlServer: ["control: server"],
  controlClient: ["control: agent"],
  registrations: ["registry: agent", "health"],
  endpoints: ["plugins: endpoints", "plugins: Docker"],
  dns: ["dns"],
};

export async function page(): Promise<string> {
  const settable = settableLimits.map((limit) => [
    code(limit.key),
    printQuantity(limit.default, limit.unit),
    boundsOf(limit),
    limit.roles.join(", "),
    prose(limit.meaning),
    [...new Set(limit.targets.map((target) => code(target.replace(/^\w+\./, ""))))].join(", "),
  ]);
  const fixed = await Promise.all(sections.map(fixedLimits));
  return document("Limits", "`cli/config/settable-limits.ts` and the doc comments of the limits", [
    "Sizes, counts and durations are maxima unless a row says otherwise. An error names the limit that was exceeded. " +
      "A request for one more network, session, query, token, policy, peer or registration than its limit allows returns 429. " +
      "Counts are exact under concurrent requests to one server. Several servers together can exceed a count by the " +
      "requests that they handle at the same moment; `networks` is always exact.",
    "## Settable limits",
    "These keys stand under `limits:` in the [configuration file](../guides/configuration.md#limits). A change needs a " +
      "restart. The last column has the name in the `details` of an error.",
    table(["key", "default", "range", "role", "meaning", "name"], settable),
    "## Fixed limits",
    "These are the sizes and counts that a user's input can reach, and the limits that an error or a page of the manual names. " +
      "The source explains the others, such as those of caches, batches and timers. No option changes a fixed limit unless its row names one. With etcd as the store, its own quota replaces `totalBytesMax` and " +
      "`leasesMax`, and `pendingTxnsMax` limits concurrent calls.",
    ...fixed.flat(),
    ...sharesOfClients,
  ]);
}

/** The maxima that the product has as strings or in messages, as in an error. */
const inErrors = new Set(
  productFiles().flatMap(({ text }) => text.match(/(?<=")\w+Max(?:Bytes)?(?=")|\w+Max\w*(?=\)?\}[^`\n]*`)/g)),
);

/** The words that the manual has as code. */
const inManual = new Set(
  listFiles()
    .filter(({ path }) => /^docs\/(?!internals\/|reference\/limits).*\.md$/.test(path))
    .flatMap(({ text }) => text.match(/(?<=`)\w+(?=`)/g)),
);

/** Maxima that only size a cache, a batch, a retry or a list in the status. They refuse no input. */
const ofMechanism = new Set([
  "ignoredListedMax",
  "faultsListedMax",
  "gatewayMissesMax",
  "newGatewayMissesMax",
  "impairedAnswersMax",
  "observedGapsMax",
  "problemsPerKindMax",
  "historyPerContainerMax",
  "historyPerNodeMax",
  "displacedBatchMax",
  "endedHistoriesMax",
  "answerNamesMax",
  "rateLimitEntriesMax",
  "forwardTriesMax",
  "forwardHedgesMax",
  "forwardCacheBytesMax",
  "readyEntriesMax",
  "readyBytesMax",
  "dampedServicesMax",
  "unusedBytesMax",
  "claimsPerAllocationMax",
  "regainsAtOnceMax",
  "claimReadsAtOnceMax",
  "vacatedBlocksMax",
  "pendingMax",
  "inspectionsMax",
  "problemsShownMax",
  "groupWritesMax",
  "groupComparesMax",
  "groupBytesMax",
  "groupWriteBytesMax",
  "pipelineWritesMax",
  "pipelineValueBytesMax",
  "pipelineAttemptsMax",
  "writesPerTxnMax",
  "writesBytesMax",
  "prefixIndexesMax",
  "tombstonesMax",
  "endsInFlightMax",
  "rightsCachedMax",
  "serviceStreamsMax",
  "renderWarningsMax",
  "outputCharsMax",
  "dumpAttemptsMax",
  "bufferMaxBytes",
  "sampledSourcesMax",
]);

/** The objects whose sizes and counts bound what users register, send or configure. */
const ofInput = new Set([
  "defaultHttpLimits",
  "bodyDepthMax",
  "loginLimits",
  "filterCharsMax",
  "filterDepthMax",
  "filterStepsMax",
  "filterWorkMax",
  "longBodiesMax",
  "bgpLimits",
  "peerLimits",
  "routeLimits",
  "suggestLimits",
  "lockLimits",
  "trustLimits",
  "publicRangesMax",
  "flowsShownMax",
  "egressNameLimits",
  "ownDnsLimits",
  "aliasNodesMax",
  "definitionFilesMax",
  "annotationLimits",
  "dnsLimitDefaults",
  "memberLimits",
  "textBytesMax",
  "importBytesMax",
  "yamlLimits",
  "healthLimits",
  "ipamLimits",
  "dockerJournalLimits",
  "registrarLimits",
  "defaultAgentLimits",
  "registryLimits",
  "publicAddressesMax",
  "renderLimits",
]);

function isListed(name: string, exported: string): boolean {
  if (inManual.has(name)) return true;
  return !ofMechanism.has(name) && (inErrors.has(name) || (ofInput.has(exported) && /Max(?!Ms$)/.test(name)));
}

/** Omits the settable limits, and verifies that the table of keys has their defaults. */
async function fixedLimits({ heading, folder, names }: Section): Promise<readonly string[]> {
  const read = async (exported: string) =>
    (await limitsOf([folder].flat(), exported)).map((limit) => ({ ...limit, exported }));
  const limits = (await Promise.all(names.map(read))).flat();
  const rows = limits.flatMap(({ name, value, meaning, exported }) => {
    const settable = settableLimits.find(({ targets }) =>
      targets.some((target) => {
        const [group = "", member] = target.split(".");
        return member === name && sectionsOfGroup[group]?.includes(heading);
      }),
    );
    if (!settable) return isListed(name, exported) ? [[code(name), shown(name, value), prose(meaning)]] : [];
    if (settable.default === value) return [];
    throw new Error(`limits.${settable.key} has the default ${settable.default}, but ${name} is ${value}`);
  });
  return rows.length > 0 ? [`### ${heading}`, table(["limit", "value", "meaning"], rows)] : [];
}

type Scale = readonly (readonly [unit: string, size: number])[];

const scales: readonly (readonly [name: RegExp, scale: Scale])[] = [
  [
    /Ms$/,
    [
      ["d", 86_400_000],
      ["h", 3_600_000],
      ["min", 60_000],
      ["s", 1000],
      ["ms", 1],
    ],
  ],
  [
    /Seconds(Max)?$/,
    [
      ["d", 86_400],
      ["h", 3600],
      ["min", 60],
      ["s", 1],
    ],
  ],
  [
    /Bytes(Max)?$/,
    [
      ["GiB", 2 ** 30],
      ["MiB", 2 ** 20],
      ["KiB", 2 ** 10],
      ["bytes", 1],
    ],
  ],
];

/** Returns the value in the largest unit that needs no fraction. */
function shown(name: string, value: number): string {
  const scale = scales.find(([pattern]) => pattern.test(name))?.[1] ?? [["", 1]];
  const [unit, size] = scale.find(([, each]) => value % each === 0) ?? ["", 1];
  return `${(value / size).toLocaleString("en")} ${unit}`.trim();
}

/** Checks that docs/reference/limits.md lists every limit of the code with its name and default, and no others. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import {
  agentStreamsMax,
  bodyDepthMax,
  clientTimeoutMs,
  defaultHttpLimits,
  definitionDepthMax,
  fanoutLimits,
  filterCharsMax,
  filterDepthMax,
  heartbeatMs,
  loginLimits,
  logQueueBytesMax,
  needsMax,
  profileSecondsMax,
  snapshotBytesMax,
  streamsMax,
  txnBytesMax,
  waitDefaultMs,
  waitMaxMs,
  warningsMax,
} from "../../api/index.ts";
import { importBytesMax, textBytesMax, yamlLimits } from "../../base/files/index.ts";
import { bgpLimits } from "../../bgp/index.ts";
import { lockLimits } from "../../cli/lock/limits.ts";
import {
  controlClientLimits,
  controlServerLimits,
  grpcLimits,
  linkLimits,
  tlsListenerLimits,
  trustLimits,
} from "../../control/index.ts";
import {
  agentTokensMax,
  aliasNodesMax,
  definitionFilesMax,
  definitionLookMs,
  handOverMs,
  hostChangeLimits,
  hostWatchLimits,
  httpsRefreshMs,
  nodePathsMax,
  policyMembersWaitMs,
  releaseLimits,
  resourceLimits,
  socketLookMs,
  tokenTtlMs,
  traceLimits,
  traceProbeMs,
  viewCatalogLimits,
} from "../../daemon/index.ts";
import { dnsLimitDefaults } from "../../dns/index.ts";
import { healthLimits, probeTimeoutMs, scriptTimeoutMs } from "../../health/index.ts";
import { ipamLimits } from "../../ipam/index.ts";
import { kernelLimits } from "../../kernel/index.ts";
import {
  attachmentsMaxDefault,
  churnLimits,
  filterRetryMs,
  flowLimits,
  linkReaperDefaults,
  paceDefaults,
  pathDefaults,
  pathHistoryMax,
  reconcilerDefaults,
  serviceSlots,
  wireguardLimits,
} from "../../overlay/index.ts";
import {
  cniServerLimits,
  collectorLimits,
  dockerJournalLimits,
  dockerPluginLimits,
  endpointLimits,
  engineLimits,
  pluginServerLimits,
  registrarLimits,
  restarterLimits,
} from "../../plugins/index.ts";
import { defaultAgentLimits, failbackLimits, registryLimits } from "../../registry/index.ts";
import { renderLimits } from "../../render/index.ts";
import { consulLimits, defaultStoreLimits, etcdLimits } from "../../store/index.ts";
import { projectRoot } from "./source-files.ts";

/** Limits by heading of the page. */
const limits: Readonly<Record<string, object>> = {
  api: {
    ...defaultHttpLimits,
    bodyDepthMax,
    ...fanoutLimits,
    ...loginLimits,
    waitDefaultMs,
    waitMaxMs,
    txnBytesMax,
    streamsMax,
    agentStreamsMax,
    logQueueBytesMax,
    profileSecondsMax,
    heartbeatMs,
    snapshotBytesMax,
    needsMax,
    filterCharsMax,
    filterDepthMax,
    clientTimeoutMs,
    warningsMax,
    definitionDepthMax,
  },
  bgp: bgpLimits,
  "cli: lock": lockLimits,
  "control: server": controlServerLimits,
  "control: agent": { ...controlClientLimits, ...grpcLimits },
  "control: links": { ...linkLimits, ...failbackLimits },
  "control: trust": { ...trustLimits, ...tlsListenerLimits },
  daemon: {
    ...viewCatalogLimits,
    ...hostWatchLimits,
    ...hostChangeLimits,
    ...resourceLimits,
    ...releaseLimits,
    aliasNodesMax,
    nodePathsMax,
    agentTokensMax,
    definitionFilesMax,
    definitionLookMs,
    handOverMs,
    socketLookMs,
    httpsRefreshMs,
    policyMembersWaitMs,
    tokenTtlMs,
    traceProbeMs,
    ...traceLimits,
  },
  dns: dnsLimitDefaults,
  files: { textBytesMax, importBytesMax, ...yamlLimits },
  health: { ...healthLimits, probeTimeoutMs, scriptTimeoutMs },
  ipam: ipamLimits,
  kernel: kernelLimits,
  overlay: {
    filterRetryMs,
    ...reconcilerDefaults,
    ...paceDefaults,
    ...churnLimits,
    ...linkReaperDefaults,
    ...pathDefaults,
    pathHistoryMax,
    ...wireguardLimits,
    attachmentsMax: attachmentsMaxDefault,
    ...serviceSlots,
    ...flowLimits,
  },
  "plugins: CNI": cniServerLimits,
  "plugins: Docker": {
    ...dockerPluginLimits,
    ...dockerJournalLimits,
    ...pluginServerLimits,
    ...collectorLimits,
    ...restarterLimits,
  },
  "plugins: endpoints": endpointLimits,
  "plugins: engine": engineLimits,
  "plugins: registrar": registrarLimits,
  "registry: agent": defaultAgentLimits,
  "registry: server": registryLimits,
  render: renderLimits,
  store: defaultStoreLimits,
  "store: consul": consulLimits,
  "store: etcd": etcdLimits,
};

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

/** Returns the value in the largest unit that needs no fraction, as on the page. */
function shown(name: string, value: number): string {
  const scale = scales.find(([pattern]) => pattern.test(name))?.[1] ?? [["", 1]];
  const [unit, size] = scale.find(([, each]) => value % each === 0) ?? ["", 1];
  return `${(value / size).toLocaleString("en")} ${unit}`.trim();
}

function rowsOf(page: string, heading: string): readonly string[] {
  const [, section = ""] = page.split(`\n### ${heading}\n`);
  const [table = ""] = section.split(/\n##/);
  return [...table.matchAll(/^\| `(\w+)` +\| ([^|]+?) +\| \S/gm)].map(
    ([, name, value]) => `${name} ${value}`,
  );
}

describe("limits", () => {
  const page = readFileSync(join(projectRoot, "docs/reference/limits.md"), "utf8");

  test.each(Object.keys(limits))("of `%s` are in docs/reference/limits.md with their defaults", (heading) => {
    const names = Object.entries(limits[heading] ?? {});
    const inCode = names.map(([name, value]) => `${name} ${shown(name, value)}`);
    expect(rowsOf(page, heading).toSorted()).toEqual(inCode.toSorted());
  });

  test("the page has no other sections of limits", () => {
    const [, section = ""] = page.split("\n## Limits\n");
    const headings = [...section.matchAll(/^### (.+)$/gm)].map((match) => match[1] ?? "");
    expect(headings).toEqual(Object.keys(limits));
  });

  test("are shown in the largest whole unit", () => {
    expect(shown("waitMs", 90_000)).toBe("90 s");
    expect(shown("ttlSecondsMax", 86_400)).toBe("1 d");
    expect(shown("bodyBytesMax", 3 * 2 ** 20)).toBe("3 MiB");
    expect(shown("connectionsMax", 20_000)).toBe("20,000");
  });
});

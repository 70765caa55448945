/** The routes that the page follows, with their types. */
import type {
  AddressHolder,
  CheckShape,
  ContainerFilter,
  ContainerList,
  CountedPool,
  FabricNode,
  FabricStatus,
  Flows,
  InstanceShape,
  KvShape,
  KvVersionShape,
  ProcessStatus,
  RightsAnswer,
} from "../../api/index.ts";
import type { TenantOverview } from "../../base/tenancy/index.ts";
import type { AdmittedDatacenter, LinkStatus, LinkStore } from "../../control/index.ts";
import type { KeyOwner, ShownRoute } from "../../features/index.ts";
import type { NetworkRecord } from "../../ipam/index.ts";
import type { ListedPolicy } from "../../policy/index.ts";
import type { HistoryRule } from "../../registry/index.ts";
import { type Feed, PolledFeed, WatchedFeed } from "./feed.ts";

export type ExportedService = ReturnType<LinkStore["exports"]>[number];

/** Feeds with an argument that are kept for the back button. */
const recentMax = 24;
const recent = new Map<string, Feed<unknown>>();

function remembered<F extends Feed<unknown>>(path: string, create: (path: string) => F): F {
  const feed = (recent.get(path) as F | undefined) ?? create(path);
  recent.delete(path);
  recent.set(path, feed);
  for (const oldest of [...recent.keys()].slice(0, -recentMax)) recent.delete(oldest);
  return feed;
}

const polled = <T>(path: string) => remembered(path, () => new PolledFeed<T>(path));

/** Slashes are encoded too, or the browser would resolve `..` in a key. */
export const segment = (name: string) => encodeURIComponent(name.toWellFormed());

export const keyOnNode = ({ node, id }: { node: string; id: string }) => `${node.toLowerCase()}/${id}`;

export const sources = {
  process: new PolledFeed<ProcessStatus>("/v1/heddle/status"),
  rights: new PolledFeed<RightsAnswer>("/v1/heddle/acl/rights?stale"),
  fabric: new PolledFeed<FabricStatus>("/v1/heddle/status/fabric"),
  failingChecks: new PolledFeed<readonly CheckShape[]>(
    "/v1/heddle/checks?status=critical&status=warning&stale",
  ),
  refusals: new PolledFeed<Flows>("/v1/heddle/flows?verdict=refused"),
  instances: new WatchedFeed<InstanceShape>("/v1/heddle/watch/services", keyOnNode),
  nodes: new WatchedFeed<FabricNode>("/v1/heddle/watch/nodes", ({ name }) => name.toLowerCase()),
  networks: new PolledFeed<readonly NetworkRecord[]>("/v1/heddle/networks"),
  routes: new PolledFeed<readonly ShownRoute[]>("/v1/heddle/routes"),
  policies: new PolledFeed<readonly ListedPolicy[]>("/v1/heddle/policies"),
  tenants: new PolledFeed<readonly TenantOverview[]>("/v1/heddle/tenants"),
  links: new PolledFeed<readonly LinkStatus[]>("/v1/heddle/links"),
  admitted: new PolledFeed<readonly AdmittedDatacenter[]>("/v1/heddle/admitted"),
  exports: new PolledFeed<readonly ExportedService[]>("/v1/heddle/exports"),
  historyRules: new PolledFeed<readonly HistoryRule[]>("/v1/heddle/history-rules"),
  service: (name: string) =>
    remembered(
      `/v1/heddle/watch/services/${segment(name)}`,
      (path) => new WatchedFeed<InstanceShape>(path, keyOnNode),
    ),
  checksOfNode: (name: string) =>
    remembered(
      `/v1/heddle/watch/checks/${segment(name)}`,
      (path) => new WatchedFeed<CheckShape>(path, keyOnNode),
    ),
  tenant: (name: string) => polled<TenantOverview>(`/v1/heddle/tenants/${segment(name)}`),
  /** Those of all networks for "". */
  pools: (network: string) => polled<readonly CountedPool[]>(`/v1/heddle/ipam?network=${segment(network)}`),
  flows: (filter: Readonly<Record<string, string>>) =>
    polled<Flows>(`/v1/heddle/flows?${new URLSearchParams({ ...filter, limit: "500" })}`),
  address: (ip: string) => polled<AddressHolder>(`/v1/heddle/addresses/${segment(ip)}`),
  containers: (filter: ContainerFilter) =>
    polled<ContainerList>(`/v1/heddle/containers?${new URLSearchParams({ ...filter })}`),
  /** Keys and folders that start with the prefix. */
  keys: (prefix: string) => polled<readonly string[]>(`/v1/kv/${segment(prefix)}?keys&separator=/&stale`),
  key: (key: string) => polled<KvShape>(`/v1/heddle/kv/${segment(key)}?stale`),
  keyOwner: (key: string) => polled<KeyOwner>(`/v1/heddle/key-owner/${segment(key)}`),
  history: (key: string) => polled<readonly KvVersionShape[]>(`/v1/heddle/history/${segment(key)}?stale`),
};

/**
 * Follows a query about a linked datacenter by blocking reads, which a local server answers from its copy.
 *
 * A stale link refuses to wait but still answers plain reads, so its view stays. An unreachable one refuses both
 * (docs/guides/datacenters.md, "A broken link").
 */
import { type ApiClient, BlockingRead } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { worstStatus } from "../../registry/index.ts";
import type { Status } from "../author.ts";
import { renderLimits } from "../limits.ts";
import { type FederatedQuery, mayNotRead } from "./query.ts";
import type { InstanceItem, Item, View } from "./view.ts";

export interface LinkFollowing {
  readonly client: Pick<ApiClient, "exchange">;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called for the first result, and for each different one. */
  readonly onResult: (result: View | "unreachable") => void;
}

/** The fields used from an entry of /v1/health/service. */
interface HealthEntry {
  readonly Node: { readonly Node: string; readonly Address: string };
  readonly Service: {
    readonly ID: string;
    readonly Service: string;
    readonly Address: string;
    readonly Port: number;
    readonly Ports?: readonly { readonly Name: string; readonly Port: number }[];
    readonly Tags: readonly string[] | null;
    readonly Meta: Readonly<Record<string, string>> | null;
    readonly Weights: { readonly Passing: number; readonly Warning: number };
  };
  readonly Checks: readonly { readonly Status: Status }[];
}

/** Runs until the signal aborts. @throws errors of the local API */
export async function followLink(
  query: FederatedQuery,
  { client, clock, signal, onResult }: LinkFollowing,
): Promise<void> {
  let read = new BlockingRead(client, pathOf(query));
  let downSinceMs: number | undefined;
  let reported: string | undefined;
  while (!signal.aborted) {
    try {
      const text = (await read.next(signal)) ?? "[]";
      if (read.isFiltered && text.trim() === "[]")
        throw mayNotRead(`service ${query.service}@${query.datacenter}`);
      downSinceMs = undefined;
      if (reported !== text) onResult(viewOf(query, text));
      reported = text;
    } catch (error) {
      if (!isLinkDown(error)) throw error;
      downSinceMs ??= clock.monotonicMs();
      if (reported !== "unreachable" && clock.monotonicMs() - downSinceMs >= renderLimits.linkGraceMs) {
        reported = "unreachable";
        onResult("unreachable");
      }
      read = new BlockingRead(client, pathOf(query));
      await clock.sleep(renderLimits.linkRetryMs, signal);
    }
  }
}

/** Consul's API tells these failures from others only by their texts. */
function isLinkDown(error: unknown): boolean {
  return isFabricError(error) && /Remote DC has no server|No path to datacenter/.test(error.message);
}

function pathOf({ datacenter, service }: FederatedQuery): string {
  const route = service === undefined ? "catalog/services" : `health/service/${encodeURIComponent(service)}`;
  return `/v1/${route}?dc=${encodeURIComponent(datacenter)}`;
}

function viewOf({ service }: FederatedQuery, text: string): View {
  const json = JSON.parse(text);
  const items: readonly Item[] = service === undefined ? Object.keys(json) : json.map(instanceOf);
  return new Map(Object.entries(items));
}

function instanceOf({ Node: node, Service: service, Checks: checks }: HealthEntry): InstanceItem {
  return {
    node: node.Node,
    id: service.ID,
    name: service.Service,
    address: service.Address || node.Address,
    port: service.Port,
    ports: (service.Ports ?? []).map(({ Name, Port }) => ({ name: Name, port: Port })),
    tags: service.Tags ?? [],
    meta: service.Meta ?? {},
    weights: { passing: service.Weights.Passing, warning: service.Weights.Warning },
    status: worstStatus(checks.map((check) => ({ status: check.Status }))),
  };
}

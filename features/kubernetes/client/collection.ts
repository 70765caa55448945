/**
 * The requests of a watch: the list of a collection, its current version, and its events.
 *
 * Source: https://kubernetes.io/docs/reference/using-api/api-concepts/
 */
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import type { KubernetesLimits } from "./limits.ts";
import type { KubernetesObject } from "./objects/object.ts";
import { refusal, type Transport, unexpected } from "./transport.ts";

export interface Selection {
  /** For example `/api/v1/pods`. */
  readonly path: string;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  /** Objects arrive with only their `metadata`, which saves most of the traffic. */
  readonly metadataOnly?: boolean;
}

export interface WatchEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK";
  readonly object: KubernetesObject;
}

/** One kind of objects in the API server. Lists are consistent reads, never answered from an outdated cache. */
export interface Collection {
  /** Passes on every object, and returns the version of the list. */
  list(onObject: (object: KubernetesObject) => void, signal: AbortSignal): Promise<string>;
  /** Returns the version that a list would have now. */
  version(signal: AbortSignal): Promise<string>;
  /** Passes on the events after a version. Resolves when the server ends the response, normally after `seconds`. */
  events(request: EventsRequest, signal: AbortSignal): Promise<void>;
}

export interface EventsRequest {
  readonly after: string;
  readonly seconds: number;
  onOpen(): void;
  onEvent(event: WatchEvent): void;
}

const objectShape = z.looseObject({ metadata: z.looseObject({ resourceVersion: z.string() }) });
const pageShape = z.object({
  metadata: z.object({ resourceVersion: z.string(), continue: z.string().optional() }),
  items: z.array(objectShape).nullable(),
});
const eventShape = z.union([
  z.object({ type: z.enum(["ADDED", "MODIFIED", "DELETED", "BOOKMARK"]), object: objectShape }),
  z.object({ type: z.literal("ERROR"), object: z.looseObject({ code: z.number().default(500) }) }),
]);

/** Returns the plural that kubectl and RBAC use, such as `pods`. */
export function resourceOf({ path }: Selection): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export function collectionOf(
  transport: Transport,
  selection: Selection,
  limits: KubernetesLimits,
): Collection {
  const { labelSelector, fieldSelector, metadataOnly } = selection;
  const selectors = { ...(labelSelector && { labelSelector }), ...(fieldSelector && { fieldSelector }) };
  const action = `watch ${resourceOf(selection)}`;
  const get = (query: Record<string, string>, metadataKind: string) => ({
    action,
    method: "GET",
    path: `${selection.path}?${new URLSearchParams(query)}`,
    ...(metadataOnly && {
      headers: { Accept: `application/json;as=${metadataKind};g=meta.k8s.io;v=v1,application/json` },
    }),
  });
  const page = async (query: Record<string, string>, signal: AbortSignal) => {
    const request = { ...get(query, "PartialObjectMetadataList"), timeoutMs: limits.apiRequestMs, signal };
    const { data } = pageShape.safeParse(await transport.json(request));
    if (!data) throw unexpected(action, "no list");
    return data;
  };
  return {
    async list(onObject, signal) {
      let objects = 0;
      for (let next = ""; ;) {
        const query = { ...selectors, limit: String(limits.listPageSize), ...(next && { continue: next }) };
        const { metadata, items } = await page(query, signal);
        objects += items?.length ?? 0;
        if (objects > limits.watchedObjectsMax) throw tooMany(action, limits);
        for (const item of items ?? []) onObject(item as KubernetesObject);
        if (!metadata.continue) return metadata.resourceVersion;
        next = metadata.continue;
      }
    },
    async version(signal) {
      // A selector would make the server scan for a match. A name needs no scan, and RBAC may allow only that name.
      const byName = fieldSelector?.startsWith("metadata.name=") && { fieldSelector };
      return (await page({ ...byName, limit: "1" }, signal)).metadata.resourceVersion;
    },
    events({ after, seconds, onOpen, onEvent }, signal) {
      const query = {
        ...selectors,
        watch: "true",
        allowWatchBookmarks: "true",
        resourceVersion: after,
        timeoutSeconds: String(seconds),
      };
      const timeoutMs = seconds * 1000 + limits.watchGraceMs;
      return transport.lines(
        { ...get(query, "PartialObjectMetadata"), timeoutMs, signal },
        onOpen,
        (line) => {
          const { data } = eventShape.safeParse(line);
          if (!data) throw unexpected(action, "no event");
          if (data.type === "ERROR") throw refusal(action, data.object.code, data.object);
          onEvent(data as WatchEvent);
        },
      );
    },
  };
}

export function tooMany(action: string, { watchedObjectsMax }: KubernetesLimits): FabricError {
  return new FabricError("KUBERNETES_REQUEST_FAILED", `${action}: there are more than ${watchedObjectsMax}`, {
    fix: "remove some",
    details: { limit: "watchedObjectsMax", max: watchedObjectsMax },
  });
}

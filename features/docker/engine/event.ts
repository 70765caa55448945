/**
 * Parses one line of the engine's event stream. It reads only the action, the container and the time by the
 * engine's clock. Everything else comes from inspections, so a lost or changed event does no harm.
 */
import * as z from "zod";
import { parseJson } from "../../../base/text/index.ts";

/** The action of an event without a container: a network was created or removed. That of a Swarm ends with `remove`. */
export const networksChanged = "networks";

/** A container was created, renamed or removed. */
export interface NameChange {
  readonly id: string;
  readonly isRemoved?: boolean;
}

export interface EngineEvent {
  readonly containerId: string;
  /** `start`, `die`, `health_status: healthy`, …; a network's are `connect` and `disconnect`. */
  readonly action: string;
  /** For `connect`. */
  readonly networkId?: string;
  /** For `kill`: the number of the signal. */
  readonly signal?: number;
  readonly atMs: number;
}

/** Actions for which podman has other names, even in Docker's API → Docker's name. */
export const podmanActions: ReadonlyMap<string, string> = new Map([
  ["died", "die"],
  ["remove", "destroy"],
]);

const eventSchema = z.object({
  Type: z.string(),
  Action: z.string(),
  Actor: z.object({ ID: z.string(), Attributes: z.record(z.string(), z.string()).nullish() }),
  timeNano: z.number(),
});

/** Undefined for an irrelevant or unreadable line. */
export function parseEvent(line: string): EngineEvent | undefined {
  const parsed = eventSchema.safeParse(parseJson(line));
  if (!parsed.success) return undefined;
  const { Type: type, Action: action, Actor: actor, timeNano } = parsed.data;
  if (type === "network" && ["create", "destroy", "remove"].includes(action))
    return { containerId: "", action: networksChanged, atMs: timeNano / 1e6 };
  const containerId = type === "network" ? actor.Attributes?.["container"] : actor.ID;
  if (!containerId || (type !== "container" && type !== "network")) return undefined;
  const signal = Number(actor.Attributes?.["signal"] ?? Number.NaN);
  return {
    containerId,
    action: podmanActions.get(action) ?? action,
    ...(action === "kill" && Number.isInteger(signal) && { signal }),
    ...(action === "connect" && { networkId: actor.ID }),
    atMs: timeNano / 1e6,
  };
}

export interface SwarmEvent {
  readonly kind: "service" | "node";
  readonly id: string;
}

/** Undefined for an irrelevant or unreadable line. */
export function parseSwarmEvent(line: string): SwarmEvent | undefined {
  const { Type: kind, Actor: actor } = eventSchema.safeParse(parseJson(line)).data ?? {};
  return actor && (kind === "service" || kind === "node") ? { kind, id: actor.ID } : undefined;
}

/** A container in the engine's list. The engine answers that list from a copy, so a starting container does not delay it. */
import * as z from "zod";
import type { Family } from "../../../base/addr/index.ts";
import { composeLabels } from "../../../registry/index.ts";

export interface ListedNetwork {
  /** The network's name and id, as far as they are known. */
  readonly keys: readonly string[];
  /** The families in which the container has a fixed address. */
  readonly fixed: readonly Family[];
}

export interface ListedContainer {
  readonly id: string;
  readonly name: string;
  /** True also while it is paused or waits for its restart, because it can be connected to a network then. */
  readonly isRunning: boolean;
  /** The networks that it is in, or joins at its start. */
  readonly networks: readonly ListedNetwork[];
  /** Project, service, number and name: the same for each container that Compose creates for one replica. */
  readonly replica?: string;
  /** Swarm has created it, and never starts it again. */
  readonly isTask?: true;
}

/** The engine lists the containers that match one value of each member. No member may be empty. */
export interface ContainerFilter {
  readonly id?: readonly string[];
  /** Regular expressions: see `exactName`. */
  readonly name?: readonly string[];
  /** Keys of `ListedNetwork`, or the beginning of an id. */
  readonly network?: readonly string[];
  readonly status?: readonly string[];
}

/** Number of containers beyond which the agent lists all of them, instead of putting their ids into one URL. */
export const idsPerListMax = 256;

/** The states in which a container counts as running. */
export const runningStates = ["running", "paused", "restarting"];

/** Only the dot in a container's name is special in a regular expression. */
export function exactName(name: string): string {
  return `^/?${name.replaceAll(".", "\\.")}$`;
}

const settingsSchema = z.object({
  NetworkID: z.string().nullish(),
  IPAMConfig: z.object({ IPv4Address: z.string().nullish(), IPv6Address: z.string().nullish() }).nullish(),
});

const listedSchema = z.object({
  Id: z.string().min(1),
  Names: z.array(z.string()).nullish(),
  State: z.string(),
  Labels: z.record(z.string(), z.string()).nullish(),
  NetworkSettings: z
    .object({
      Networks: z.record(z.string(), settingsSchema.nullable()).nullish(),
    })
    .nullish(),
});

/** Returns undefined if the entry is not a container. */
export function parseListedContainer(entry: unknown): ListedContainer | undefined {
  const parsed = listedSchema.safeParse(entry);
  if (!parsed.success) return undefined;
  const { Id: id, Names, State, Labels, NetworkSettings } = parsed.data;
  // The names of legacy links have a second slash.
  const name = Names?.find((each) => each.lastIndexOf("/") === 0)?.slice(1) ?? "";
  const replica = replicaOf(name, Labels ?? {});
  return {
    id,
    name,
    isRunning: runningStates.includes(State),
    networks: Object.entries(NetworkSettings?.Networks ?? {}).map(([key, settings]) => ({
      keys: settings?.NetworkID ? [key, settings.NetworkID] : [key],
      fixed: ([4, 6] as const).filter((family) => settings?.IPAMConfig?.[`IPv${family}Address`]),
    })),
    ...(replica !== undefined && { replica }),
    ...(Labels?.["com.docker.swarm.task.id"] && { isTask: true }),
  };
}

/**
 * The name counts too, because a container inherits these labels from an image that was committed from a replica.
 * During a recreation, Compose puts a short id before the name.
 */
function replicaOf(name: string, labels: Readonly<Record<string, string>>): string | undefined {
  const { project, service, number, oneOff } = composeLabels;
  const parts = [project, service, number].map((key) => labels[key]);
  if (labels[oneOff] !== "False" || !parts.every(Boolean)) return undefined;
  return [...parts, name.replace(/^[0-9a-f]{12}_/, "")].join("/");
}

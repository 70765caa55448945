/**
 * Reads from the inspection of a container whether its last start failed, and why. The engine keeps the error in
 * `State.Error` until the container runs again (moby, daemon/start.go), also across its own restarts.
 */
import * as z from "zod";
import { type ErrorCode, isErrorCode } from "../../../base/errors/index.ts";
import { isTemporary } from "../../../plugins/index.ts";

export type FailureCause =
  /** Heddle refused for a reason that is worth retrying, or no agent responded. */
  | { readonly kind: "temporary" }
  /** A network driver did not respond, and the engine does not say which. `networkIds` are those of the container. */
  | { readonly kind: "unanswered"; readonly networkIds: readonly string[] }
  /** Swarm did not provide one of the container's networks, and the engine does not say why. `networks` are their names. */
  | { readonly kind: "unattached"; readonly networks: readonly string[] }
  /** Heddle refused for another reason, such as a port that is taken. */
  | { readonly kind: "refused" }
  /** It shares namespaces of other containers (`--network container:NAME`), and one of them did not run. */
  | { readonly kind: "dependent"; readonly on: readonly string[] };

export interface FailedStart {
  readonly id: string;
  readonly name: string;
  readonly error: string;
  readonly cause: FailureCause;
  readonly networkIds: readonly string[];
}

const text = z.string().catch("");

const namespacesSchema = z.object({ NetworkMode: text, IpcMode: text, PidMode: text });

const networksSchema = z.object({ Networks: z.record(z.string(), z.object({ NetworkID: text })) });

const inspectionSchema = z.object({
  Id: z.string().min(1),
  Name: text,
  State: z.object({ Status: z.enum(["exited", "restarting"]), Error: text }),
  HostConfig: namespacesSchema.extend({
    RestartPolicy: z.object({ Name: z.enum(["always", "unless-stopped", "on-failure"]) }),
  }),
  NetworkSettings: networksSchema.catch({ Networks: {} }),
});

/** The engine's words for a plugin that it does not find, and for a call without a response. */
const noAgent = /plugin "heddle" not found|heddle[^\s"]*\.sock(?::|\/(?:Plugin|NetworkDriver|IpamDriver)\.)/;
/** Later engines give every plugin this host name, and name its socket only if they cannot connect (moby, pkg/plugins/client.go). */
const noDriver = /plugin\.moby\.localhost\/(?:NetworkDriver|IpamDriver)\.\w+": (?!dial )/;

/** The plugin was disabled, no manager has answered, or the network was being removed from this node (moby, `AttachNetwork` in daemon/cluster/networks.go). */
const noAttachment =
  /attaching to network|could not attach to network (?!.*NotFound)|networking: network \w{25} not found/i;

const retriedCodes: ReadonlySet<ErrorCode> = new Set([
  "DOCKER_ENGINE_STARTING",
  // After a reboot, a small pool is exhausted until the previous addresses have left their quarantine.
  "IPAM_POOL_EXHAUSTED",
  // After a purge, no container of the Docker network can start. While they wait, the status names them and the fix.
  "DOCKER_POOL_NOT_FOUND",
  "DOCKER_NETWORK_NOT_FOUND",
]);

/**
 * Returns undefined unless the container has a restart policy and is down because of Heddle or of another container. A
 * container that never ran does not count: its user saw `docker run` fail, and the engine would not start it either.
 */
export function readFailedStart(inspection: unknown): FailedStart | undefined {
  const parsed = inspectionSchema.safeParse(inspection);
  if (!parsed.success) return undefined;
  const { Id: id, Name, State, HostConfig, NetworkSettings } = parsed.data;
  const networkIds = idsOf(NetworkSettings);
  const cause = causeOf(State.Error, sharedWith(HostConfig), NetworkSettings);
  return cause && { id, name: Name.replace(/^\//, ""), error: State.Error, cause, networkIds };
}

const runningSchema = z.object({
  State: z.object({ Status: z.literal("running") }),
  HostConfig: namespacesSchema,
  NetworkSettings: networksSchema,
});

export interface RunningContainer {
  readonly networkIds: readonly string[];
  /** Names or ids of the containers whose namespaces it shares. */
  readonly sharesWith: readonly string[];
}

/** Returns undefined unless the container runs. */
export function readRunning(inspection: unknown): RunningContainer | undefined {
  const parsed = runningSchema.safeParse(inspection);
  if (!parsed.success) return undefined;
  const { NetworkSettings, HostConfig } = parsed.data;
  return {
    networkIds: idsOf(NetworkSettings),
    sharesWith: sharedWith(HostConfig),
  };
}

function idsOf({ Networks }: z.infer<typeof networksSchema>): readonly string[] {
  return Object.values(Networks).map(({ NetworkID }) => NetworkID);
}

function sharedWith({ NetworkMode, IpcMode, PidMode }: z.infer<typeof namespacesSchema>): readonly string[] {
  return [NetworkMode, IpcMode, PidMode].flatMap((mode) => /^container:(.+)/.exec(mode)?.[1] ?? []);
}

function causeOf(
  error: string,
  on: readonly string[],
  settings: z.infer<typeof networksSchema>,
): FailureCause | undefined {
  const code = error.match(/\b[A-Z]+(?:_[A-Z]+)+(?=: )/g)?.find(isErrorCode);
  if (code) return { kind: isTemporary(code) || retriedCodes.has(code) ? "temporary" : "refused" };
  if (noAgent.test(error)) return { kind: "temporary" };
  if (noDriver.test(error)) return { kind: "unanswered", networkIds: idsOf(settings) };
  if (noAttachment.test(error)) return { kind: "unattached", networks: Object.keys(settings.Networks) };
  return on.length > 0 && /non[ -]running container/.test(error) ? { kind: "dependent", on } : undefined;
}

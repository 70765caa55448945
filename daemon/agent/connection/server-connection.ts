/** The agent's connection to its servers, for use by the rest of the agent. */

import { type AgentBackend, type ComponentStatus, problemRows, statusRow } from "../../../api/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import {
  type AgentTrust,
  type AgentTrustEvent,
  authoritiesItem,
  type ControlClient,
  type ControlEvent,
  isSocket,
  type RegistrationSource,
  type TrustSummary,
  trustView,
  type ViewHandle,
} from "../../../control/index.ts";
import { type AgentState, isReservedId } from "../../../registry/index.ts";
import type { Log } from "../../process/log.ts";

/** Maximum time that the response to a registration waits for a server to receive it. */
const registrationSeenMs = 250;

/** Returns the servers from `HOST:PORT` addresses, the connected one first; a Unix socket means this node. */
export function hostsOfServers(
  connected: string,
  all: readonly string[],
  own: string,
): readonly { readonly host: string; readonly port: number }[] {
  return [...new Set([connected, ...all])].flatMap((address) => {
    if (isSocket(address)) return [{ host: own, port: 0 }];
    const match = /^\[?(.*?)\]?:(\d+)$/.exec(address);
    return match ? [{ host: match[1] ?? "", port: Number(match[2]) }] : [];
  });
}

export function registrationSource(state: AgentState): RegistrationSource {
  return {
    registrations(only) {
      const services = only ? [...only.services].flatMap((id) => state.service(id) ?? []) : state.services();
      const checks = only ? [...only.checks].flatMap((id) => state.check(id) ?? []) : state.checks();
      return { services, checks: checks.map(({ record }) => record) };
    },
    onChange: (listener) =>
      state.onChange(({ sync }) => {
        const services = [...sync.services.map(({ id }) => id), ...(sync.removedServices ?? [])];
        const checks = [...sync.checks.map(({ id }) => id), ...(sync.removedChecks ?? [])];
        // Parts derive their own records from the internal ones.
        listener(services.some(isReservedId) ? undefined : { services, checks });
      }),
  };
}

/** Delays the response to a registration until a server has it, so that the client can then resolve the name. */
export function seenByServer(backend: AgentBackend, client: ControlClient, clock: Clock): AgentBackend {
  const seen = async <T>(done: Promise<T>): Promise<T> => {
    const result = await done;
    await Promise.race([client.flushRegistrations().catch(() => undefined), clock.sleep(registrationSeenMs)]);
    return result;
  };
  return {
    ...backend,
    registerService: (definition, options) => seen(backend.registerService(definition, options)),
    deregisterService: (id) => seen(backend.deregisterService(id)),
    registerCheck: (definition, serviceId) => seen(backend.registerCheck(definition, serviceId)),
    deregisterCheck: (id) => seen(backend.deregisterCheck(id)),
    setCheck: (id, status, output) => seen(backend.setCheck(id, status, output)),
  };
}

/** Resolves when a server was reached and has sent the fabric, or when the node starts without one. */
export async function connectedOnce(
  client: ControlClient,
  fabric: ViewHandle,
  clock: Clock,
  timeoutMs: number,
): Promise<void> {
  const ready = whenConnected(client)
    .then(() => fabric.whenReady())
    .catch(() => undefined);
  await waitAtMost(clock, timeoutMs, ready);
}

/** Resolves immediately while the node is connected, otherwise after the next welcome. */
export async function whenConnected(client: Pick<ControlClient, "state" | "onState">): Promise<void> {
  if (client.state.connected) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const stop = client.onState(({ connected }) => connected && resolve());
  await promise;
  stop();
}

/** @param refusal explains a rejected certificate better than the error of the connection */
export function serverComponent({ state }: ControlClient, refusal?: Fault): ComponentStatus {
  const { connected, address, lastContactMs, storeSilentMs, welcome, error, views } = state;
  const problems: Problem[] = [];
  if (!connected) {
    const { summary, fix }: Fault = refusal ?? error ?? { summary: address };
    problems.push({ code: "not-connected", facts: { kind: "own", lastContactMs, summary, fix } });
  } else if (storeSilentMs !== undefined)
    problems.push({
      code: "server-without-store",
      facts: { server: welcome?.server, address, storeSilentMs },
    });
  return statusRow("server", problems, {
    ok: `connected to ${welcome?.server} at ${address}`,
    details: {
      address,
      views,
      revision: welcome?.revision,
      lastContactMs,
      errorCode: connected ? undefined : error?.code,
    },
  });
}

/** Not part of the row `server`, which the status of the fabric leaves out. */
export function watchersRows({ state: { reachedCallsMax } }: ControlClient): ComponentStatus[] {
  if (reachedCallsMax === undefined) return [];
  return problemRows("watchers", [
    { code: "watchers-refused", facts: { kind: "agent", max: reachedCallsMax } },
  ]);
}

/** Logs control events. A refusal is a warning the first time, and a debug message when it repeats every few seconds. */
export function controlLog(log: Log, onRefused?: (error: unknown) => void): (event: ControlEvent) => void {
  /** The last refusal of each server. */
  const refusals = new Map<string, string>();
  return (event) => {
    if (event.kind === "connected") refusals.clear();
    const isRepeated = event.kind === "refused" && refusals.get(event.address) === event.error.message;
    logControl(log, event, isRepeated ? "debug" : "warn");
    if (event.kind !== "refused") return;
    refusals.set(event.address, event.error.message);
    onRefused?.(event.error);
  };
}

function logControl(log: Log, event: ControlEvent, refused: "debug" | "warn"): void {
  switch (event.kind) {
    case "connected":
      log[isSocket(event.address) ? "debug" : "info"](
        { address: event.address, server: event.welcome.server, epoch: event.welcome.epoch },
        "connected",
      );
      break;
    case "disconnected":
      // Closed by this process at shutdown.
      if (event.error.code === "CONTROL_CLOSED") break;
      log[event.error.details["movesTo"] ? "info" : "warn"](
        { address: event.address, error: event.error },
        event.kind,
      );
      break;
    case "refused":
      log[refused]({ address: event.address, error: event.error }, event.kind);
      break;
    case "restated":
      log.warn(
        { address: event.address },
        "recovery of the address plan: reported the addresses of this node",
      );
      break;
    case "failed":
      log.error({ error: event.error }, event.action);
      break;
    default:
      event satisfies never;
  }
}

/** Watches the fabric's authorities while connected, so that the node renews its certificate in time. */
export function followAuthorities(trust: Pick<AgentTrust, "applySummary">, client: ControlClient): void {
  const view = client.subscribe(trustView);
  const heed = () => {
    const brief = view.items.get(authoritiesItem) as TrustSummary | undefined;
    if (view.confirmed && brief) trust.applySummary(brief);
  };
  view.onChange(heed);
}

export function logTrust(log: Log, event: AgentTrustEvent): void {
  switch (event.kind) {
    case "certified":
      log.info(
        { until: new Date(event.untilMs).toISOString() },
        `the node's certificate was ${event.how === "returned" ? "had by the key of the last" : event.how}`,
      );
      break;
    case "renewal failed":
      log.warn({ error: event.error }, "renew the node's certificate; retrying");
      break;
    case "token refused":
      log.warn(
        { error: event.error },
        "the join token is not valid; the node continues with its current identity",
      );
      break;
    default:
      event satisfies never;
  }
}

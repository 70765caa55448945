/**
 * Converts a client's request to a session record, and decides whether a session is valid. Pure. Error messages
 * follow Consul's wording, because clients compare their beginnings.
 */
import { FabricError } from "../../base/errors/index.ts";
import { formatGoDuration } from "../go-duration.ts";
import type { SessionBehavior, SessionRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { followsSession } from "./session-checks.ts";

/** Minimum TTL of a session. */
export const sessionTtlMinMs = 10_000;
/** Maximum TTL. A session that is not renewed ends after twice its TTL. */
export const sessionTtlMaxMs = 24 * 3_600_000;
/** Checks per session. */
export const sessionChecksMax = 64;
/** Name of a session. */
export const sessionNameBytesMax = 512;
/** Without renewal, a session ends after this multiple of its TTL, as in Consul. The TTL is only a minimum. */
const ttlFactor = 2;

export interface SessionSpec {
  readonly node: string;
  readonly name: string;
  readonly behavior: SessionBehavior;
  readonly lockDelayMs: number;
  /** As the client wrote it; `ttlMs` is the same in milliseconds, or 0 without TTL. */
  readonly ttl: string;
  readonly ttlMs: number;
  readonly nodeChecks: readonly string[];
  readonly serviceChecks: readonly string[];
  readonly legacyChecks?: readonly string[];
  readonly tenant?: string;
}

/** Lifetime of the session's lease without renewal; undefined: unlimited. @throws REGISTRY_SESSION_INVALID */
export function leaseMsOf({ ttlMs }: SessionSpec): number | undefined {
  if (ttlMs === 0) return undefined;
  if (ttlMs >= sessionTtlMinMs && ttlMs <= sessionTtlMaxMs) return ttlMs * ttlFactor;
  const range = `[${formatGoDuration(sessionTtlMinMs)}=${formatGoDuration(sessionTtlMaxMs)}]`;
  throw sessionInvalid(`Invalid Session TTL '${Math.round(ttlMs * 1e6)}', must be between ${range}`);
}

/** @throws REGISTRY_SESSION_INVALID */
export function planSession(spec: SessionSpec, id: string, lease: string | undefined): SessionRecord {
  const { node, name, behavior, lockDelayMs, ttl, nodeChecks, serviceChecks } = spec;
  if (Buffer.byteLength(name) > sessionNameBytesMax)
    throw sessionInvalid(`Session name is longer than ${sessionNameBytesMax} bytes`);
  if (nodeChecks.length + serviceChecks.length > sessionChecksMax)
    throw sessionInvalid(`Session has more than ${sessionChecksMax} checks`);
  return {
    id,
    name,
    node,
    behavior,
    lockDelayMs: Math.max(0, lockDelayMs),
    ttl,
    nodeChecks,
    serviceChecks,
    ...(spec.legacyChecks && { legacyChecks: spec.legacyChecks }),
    ...(spec.tenant !== undefined && { tenant: spec.tenant }),
    ...(lease !== undefined && { lease }),
    ending: false,
  };
}

/** Returns why the session is invalid, or undefined. Depends on its node, its checks and its TTL. */
export function whyInvalid(
  registry: RegistryReads,
  session: Pick<SessionRecord, "node" | "nodeChecks" | "serviceChecks">,
): string | undefined {
  if (registry.node(session.node)?.name.toLowerCase() !== session.node.toLowerCase())
    return "Missing node registration";
  for (const id of [...session.nodeChecks, ...session.serviceChecks]) {
    const check = registry.checkOfNode(session.node, id);
    if (!check) return `Missing check '${id}' registration`;
    // Such a check is critical until its session exists.
    if (check.status === "critical" && !followsSession(check)) return `Check '${id}' is in critical state`;
  }
  return undefined;
}

export function sessionInvalid(message: string): FabricError {
  return new FabricError("REGISTRY_SESSION_INVALID", message);
}

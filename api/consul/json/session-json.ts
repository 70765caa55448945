/** Converts sessions to and from Consul's format. */

import { FabricError } from "../../../base/errors/index.ts";
import {
  parseGoDuration,
  type SessionBehavior,
  type SessionEntry,
  type SessionSpec,
} from "../../../registry/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { orNull } from "./consul-json.ts";

const lockDelayDefaultMs = 15_000;

export function sessionJson(session: SessionEntry) {
  return {
    ID: session.id,
    Name: session.name,
    Node: session.node,
    LockDelay: Math.round(session.lockDelayMs * 1e6),
    Behavior: session.behavior,
    TTL: session.ttl,
    NodeChecks: session.nodeChecks,
    ServiceChecks: orNull(session.serviceChecks.map((ID) => ({ ID, Namespace: "" }))),
    ...(session.legacyChecks && { Checks: session.legacyChecks }),
    CreateIndex: session.createIndex,
    ModifyIndex: session.createIndex,
  };
}

/**
 * `defaultChecks` apply if the body has no list of checks; an empty list means no checks. @throws API_BAD_REQUEST,
 * REGISTRY_SESSION_INVALID
 */
export function readSession(
  body: BodyFields,
  defaultNode: string,
  defaultChecks: readonly string[],
): SessionSpec {
  const given = body.value("ttl");
  if (typeof given === "number")
    throw badRequest(`Request decode failed: ttl has no unit; write "${given}s" for seconds`);
  const ttl = body.text("ttl") ?? "";
  const ttlMs = ttl === "" ? 0 : parseGoDuration(ttl);
  if (ttlMs === undefined)
    throw invalid(`Session TTL '${ttl}' invalid: time: invalid duration ${JSON.stringify(ttl)}`);
  const nodeChecks = body.texts("nodechecks");
  const checks = body.texts("checks");
  const named = nodeChecks ?? checks;
  return {
    node: body.text("node") || defaultNode,
    name: body.text("name") ?? "",
    behavior: readBehavior(body.text("behavior") ?? ""),
    lockDelayMs: readLockDelay(body),
    ttl,
    ttlMs,
    nodeChecks:
      named === undefined ? defaultChecks : [...new Set([...(nodeChecks ?? []), ...(checks ?? [])])],
    ...(checks && { legacyChecks: [...new Set(checks)] }),
    serviceChecks: body.list("servicechecks").map((check) => check.text("id") ?? ""),
  };
}

function readBehavior(text: string): SessionBehavior {
  if (text === "" || text === "release") return "release";
  if (text === "delete") return "delete";
  throw invalid(`Invalid Behavior setting '${text}'`);
}

function readLockDelay(body: BodyFields): number {
  const ms = body.secondsOrDurationMs("lockdelay") ?? lockDelayDefaultMs;
  if (ms < 0) throw badRequest("Request decode failed: LockDelay must not be negative");
  return ms;
}

function invalid(message: string): FabricError {
  return new FabricError("REGISTRY_SESSION_INVALID", message);
}

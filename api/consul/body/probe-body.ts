/**
 * Reads the probe of a Consul check. The field that names the check's target determines its kind, and `health` reads
 * the fields of that kind. Two such fields, or none without a TTL, are 400.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { type CheckProbe, selectedProbes } from "../../../health/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { refuse } from "./field-rules.ts";

/** @throws API_BAD_REQUEST, API_UNSUPPORTED, HEALTH_INVALID_CHECK */
export function readProbe(body: BodyFields): CheckProbe {
  refuse(body, ["osservice"], "check");
  const script = body.text("script") ?? "";
  if (script !== "") {
    const args = JSON.stringify(["/bin/sh", "-c", script.slice(0, 100)]);
    throw new FabricError(
      "API_UNSUPPORTED",
      `Heddle does not support script in a check; write args: ${args}`,
      {
        details: { field: "script" },
      },
    );
  }
  const intervalMs = body.secondsOrDurationMs("interval") ?? 0;
  const timeoutMs = body.durationMs("timeout") ?? 0;
  const ttlMs = body.durationMs("ttl") ?? 0;
  const alias = readAlias(body);
  const selected = selectedProbes(body);
  const named = [...selected.map(({ field }) => field), ...(alias ? ["Alias"] : [])];
  if (named.length > 1) throw invalid(`only one of ${named.join(", ")} may be given`);
  if (alias) {
    if (intervalMs > 0 || ttlMs > 0) throw invalid("Interval and TTL cannot be set for an alias");
    return alias;
  }
  const [one] = selected;
  if (!one) {
    if (intervalMs > 0 && ttlMs > 0) throw invalid("Interval and TTL cannot both be specified");
    if (ttlMs <= 0) throw invalid("TTL must be > 0 for TTL checks");
    return { kind: "ttl", ttlMs };
  }
  if (ttlMs > 0) throw invalid("Interval and TTL cannot both be specified");
  if (intervalMs <= 0) throw invalid(`Interval must be > 0 for ${one.field} checks`);
  return one.read({ intervalMs, ...(timeoutMs > 0 && { timeoutMs }) });
}

function readAlias(body: BodyFields): Extract<CheckProbe, { kind: "alias" }> | undefined {
  const node = body.text("aliasnode") ?? "";
  const service = body.text("aliasservice") ?? "";
  if (node === "" && service === "") return undefined;
  return { kind: "alias", ...(node !== "" && { node }), ...(service !== "" && { service }) };
}

function invalid(why: string): Error {
  return badRequest(`Invalid check: ${why}`);
}

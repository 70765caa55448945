/** Checks the keys under `limits:`, and turns them into the options of a process. */
import { FabricError } from "../../base/errors/index.ts";
import { parseQuantity, printQuantity } from "../../base/text/index.ts";
import type { ProcessLimits } from "../../daemon/index.ts";
import { nearest } from "./nearest.ts";
import type { ConfigEntry } from "./parse-config.ts";
import { kvValueBytesByEngine, type SettableLimit, settableLimits } from "./settable-limits.ts";

/** Values by key, in bytes and milliseconds. */
export type LimitSettings = Readonly<Record<string, number>>;

type Fail = (line: number, why: string) => Error;

/** Checks the keys of every role, and returns those of `role` in the order of the table. */
export function readLimits(entries: readonly ConfigEntry[], role: string, fail: Fail): LimitSettings {
  const values = new Map(entries.map((entry) => [entry.key, readValue(entry, fail)]));
  const body = entries.find(({ key }) => key === "http-body-size");
  if (body && (values.get(body.key) ?? 0) < (values.get("txn-size") ?? 0))
    throw fail(body.line, "limits.http-body-size is less than limits.txn-size; raise it, or remove the line");
  const settings: Record<string, number> = {};
  for (const { key, roles } of settableLimits) {
    const value = values.get(key);
    if (value !== undefined && (role === "up" || roles.some((each) => each === role))) settings[key] = value;
  }
  return settings;
}

function readValue({ key, line, value }: ConfigEntry, fail: Fail): number {
  const limit = settableLimits.find((each) => each.key === key);
  if (!limit) {
    const meant = nearestLimit(key);
    const advice = meant ? `did you mean ${meant}?` : "docs/reference/limits.md lists the keys";
    throw fail(line, `unknown limit ${JSON.stringify(key)}; ${advice}`);
  }
  const { unit, min, max } = limit;
  const number = typeof value === "string" ? parseQuantity(value, unit) : undefined;
  if (number !== undefined && number >= min && number <= max) return number;
  throw fail(line, `limits.${key}: expected a ${unit} from ${boundsOf(limit)}, not ${JSON.stringify(value)}`);
}

export function boundsOf({ unit, min, max }: SettableLimit): string {
  return `${printQuantity(min, unit)} to ${printQuantity(max, unit)}`;
}

/** Also knows the names of the code, such as `udpBytesMax`, which the details of errors contain. */
function nearestLimit(word: string): string | undefined {
  const keys = settableLimits.map(({ key }) => key);
  const named = settableLimits.find(({ targets }) => targets.some((target) => target.endsWith(`.${word}`)));
  return named?.key ?? nearest(word, keys);
}

/** `store` is the specification of a server's store. @throws CLI_USAGE */
export function processLimits(settings: LimitSettings = {}, store = ""): ProcessLimits {
  const [engine = ""] = store.split(":");
  const valueBytesMax = kvValueBytesByEngine[engine];
  if (valueBytesMax !== undefined && (settings["kv-value-size"] ?? 0) > valueBytesMax) {
    throw new FabricError(
      "CLI_USAGE",
      `read limits.kv-value-size: a store in ${engine} allows at most ${printQuantity(valueBytesMax, "size")}; lower the value`,
    );
  }
  const groups: Record<string, Record<string, number>> = {};
  for (const limit of settableLimits) {
    const value = settings[limit.key] ?? derivedValue(limit, settings);
    if (value === undefined) continue;
    for (const target of limit.targets) {
      const [group = "", name = ""] = target.split(".");
      groups[group] = { ...groups[group], [name]: value };
    }
  }
  return groups;
}

function derivedValue(limit: SettableLimit, settings: LimitSettings): number | undefined {
  const txnBytes = settings["txn-size"] ?? 0;
  return limit.key === "http-body-size" && txnBytes > limit.default ? txnBytes : undefined;
}

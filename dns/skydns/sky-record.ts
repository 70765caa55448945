/**
 * A SkyDNS record: the JSON value of a key (SkyDNS's README, "Service Announcements"; CoreDNS's etcd plugin). An
 * invalid value is ignored and does not affect other records. People type these values, so unambiguous slips are accepted:
 * numbers in quotes, trailing commas, comments, a byte-order mark, spaces around the host.
 */
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { parseHcl } from "../../base/files/index.ts";
import { isPlainName } from "../wire/name.ts";

export interface SkyRecord {
  readonly key: string;
  /** A name, an address, or "" for a record that only has a text. */
  readonly host: string;
  /** Set when `host` is an address. */
  readonly ip: Ip | undefined;
  readonly port: number;
  readonly priority: number;
  /** 0: not specified, which counts as 100. */
  readonly weight: number;
  readonly text: string;
  readonly ttlSeconds: number;
  readonly mail: boolean;
  readonly targetStrip: number;
  readonly group: string;
}

const defaultPriority = 10;
const defaultTtlSeconds = 300;
const numberMax = 0xffff;
const ttlSecondsMax = 0x7fffffff;
const depthMax = 8;

/** Returns undefined for an invalid value. */
export function parseSkyRecord(key: string, value: string): SkyRecord | undefined {
  const read = readRecord(key, value);
  return typeof read === "string" ? undefined : read;
}

/** Returns the reason why a value adds nothing to any answer; undefined for a usable record and for a folder. */
export function skyRecordFault(key: string, value: string): string | undefined {
  if (key.endsWith("/")) return undefined;
  const read = readRecord(key, value);
  if (typeof read === "string") return read;
  const isUsable = read.text !== "" || read.ip !== undefined || (read.host !== "" && isPlainName(read.host));
  return isUsable ? undefined : "host must be an address or a name";
}

/** Returns the record, or its first fault. */
function readRecord(key: string, value: string): SkyRecord | string {
  // `trim` also removes a byte-order mark.
  const entries = entriesOf(value.trim());
  if (!entries) return "the value must be a JSON object";
  // Names are case-insensitive, as in Go.
  const fields = new Map(entries.map(([name, field]) => [name.toLowerCase(), field]));
  let fault: string | undefined;
  const text = (name: string) => {
    const field = fields.get(name) ?? "";
    if (typeof field === "string") return field;
    fault ??= `${name} must be a string`;
    return "";
  };
  const integer = (name: string, max = numberMax) => {
    const field = fields.get(name) ?? 0;
    const number = typeof field === "string" && /^\d+$/.test(field) ? Number(field) : field;
    if (typeof number === "number" && Number.isInteger(number) && number >= 0 && number <= max) return number;
    fault ??= `${name} must be a whole number from 0 to ${max}`;
    return 0;
  };
  const truth = (name: string) => {
    const field = fields.get(name) ?? false;
    if (field === true || field === "true") return true;
    if (field !== false && field !== "false") fault ??= `${name} must be true or false`;
    return false;
  };
  const host = text("host").trim();
  const record: SkyRecord = {
    key,
    host: host.endsWith(".") ? host.slice(0, -1) : host,
    ip: isIp(host) ? parseIp(host) : undefined,
    port: integer("port"),
    priority: integer("priority") || defaultPriority,
    weight: integer("weight"),
    text: text("text"),
    ttlSeconds: integer("ttl", ttlSecondsMax) || defaultTtlSeconds,
    mail: truth("mail"),
    targetStrip: integer("targetstrip"),
    group: text("group"),
  };
  return fault ?? record;
}

type Entries = readonly (readonly [string, unknown])[];

function entriesOf(text: string): Entries | undefined {
  if (!text.startsWith("{")) return undefined;
  try {
    return Object.entries(JSON.parse(text));
  } catch {
    return lenientEntriesOf(text);
  }
}

function lenientEntriesOf(text: string): Entries | undefined {
  try {
    const { entries } = parseHcl(text, { depthMax, fail: (_line, why) => new SyntaxError(why) });
    return entries.map(({ name, value }) => [name, value]);
  } catch {
    return undefined;
  }
}

/**
 * Selects the records of one group: that of the record with the shortest key. Records without a group belong to every
 * group. If the records with the shortest key length have different groups, all records are returned (SkyDNS's README,
 * "Groups").
 */
export function oneGroup(records: readonly SkyRecord[]): readonly SkyRecord[] {
  const depthOf = ({ key }: SkyRecord) => key.split("/").length;
  const depth = Math.min(...records.map(depthOf));
  const groups = new Set(records.filter((record) => depthOf(record) === depth).map(({ group }) => group));
  groups.delete("");
  const [group] = groups;
  if (group === undefined || groups.size > 1) return records;
  return records.filter((record) => record.group === "" || record.group === group);
}

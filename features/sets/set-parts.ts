/**
 * Encodes a set as the records of registry/declared-sets.ts. Pure.
 *
 * The names of the members decide where a part ends. A new, changed or removed member therefore changes about one part, and
 * all others keep their IDs and are not written again.
 */
import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import type { SetHead } from "../../registry/index.ts";
import type { SetMember } from "./declaration/member.ts";
import type { SetRecord } from "./records.ts";

const partBytesMin = 16 * 1024;
/** Also the size up to which a set has no parts. Only a part with a single member is larger. */
const partBytesMax = 256 * 1024;
/** On average, one of so many names ends a part. */
const partMembers = 512;

export interface EncodedSet {
  readonly head: SetHead<SetMember>;
  /** Texts by their IDs. */
  readonly parts: ReadonlyMap<string, string>;
}

export function encodeSet(record: SetRecord, mayHaveParts: boolean): EncodedSet {
  const { members, leaving, accessor, appliedAtMs } = record;
  // `accessorOf` finds the accessor at the end.
  const end = { accessor, appliedAtMs };
  const whole = { head: { members, ...(leaving && { leaving }), ...end }, parts: new Map() };
  if (!mayHaveParts) return whole;
  const own = partsOf(members);
  const former = partsOf(leaving ?? []);
  const parts = new Map([...own, ...former]);
  if (parts.values().reduce((sum, text) => sum + Buffer.byteLength(text), 0) <= partBytesMax) return whole;
  const ofFormer = leaving && { leaving: [], leavingParts: [...former.keys()] };
  return { head: { members: [], parts: [...own.keys()], ...ofFormer, ...end }, parts };
}

function partsOf(members: readonly SetMember[]): ReadonlyMap<string, string> {
  const parts = new Map<string, string>();
  let texts: string[] = [];
  let bytes = 0;
  const endPart = () => {
    const text = `{"members":[${texts.join(",")}]}`;
    if (texts.length > 0) parts.set(hash("sha256", text).slice(0, 32), text);
    texts = [];
    bytes = 0;
  };
  for (const member of members) {
    const text = JSON.stringify(member);
    const size = Buffer.byteLength(text);
    if (bytes + size > partBytesMax) endPart();
    texts.push(text);
    bytes += size;
    if (bytes >= partBytesMin && crc32(member.name) % partMembers === 0) endPart();
  }
  endPart();
  return parts;
}

/** Store keys of authorities, tokens and certificates. */
import type { Operation, StoreItem } from "../../store/index.ts";

export const authorityKey = "trust/authority";
export const generationsPrefix = "trust/nodes/";
export const issuedPrefix = "trust/issued/";
export const membersPrefix = "trust/members/";
export const serverTokensPrefix = "trust/server-tokens/";
export const tokensPrefix = "trust/tokens/";

export function put(key: string, value: unknown): Operation {
  return { op: "put", key, value: Buffer.from(JSON.stringify(value)) };
}

export function decode<T>({ value }: Pick<StoreItem, "value">): T {
  return JSON.parse(Buffer.from(value).toString()) as T;
}

/**
 * The EDNS client subnet option (RFC 7871). A resolver sends the network of its client, and the reply states for which
 * network the answer is valid. Family, source prefix and address are returned unchanged. The scope equals the source
 * prefix if the answer is specific to that network, and 0 if it is valid for everyone.
 */
import { type Cidr, cidrFromIp, ipFromBytes } from "../../base/addr/index.ts";
import type { Edns, EdnsOption } from "../wire/message.ts";
import { clientSubnetOption } from "../wire/numbers.ts";

export interface ClientSubnet {
  /** Undefined: the client asks the server to ignore its network (source prefix 0). */
  readonly subnet: Cidr | undefined;
  readonly option: EdnsOption;
}

const headBytes = 4;
const families: Readonly<Record<number, number>> = { 1: 4, 2: 16 };

/** Returns undefined without the option; `malformed` must be answered with FORMERR (section 7.1.2). */
export function clientSubnetOf(edns: Edns | undefined): ClientSubnet | "malformed" | undefined {
  const option = edns?.options.find(({ code }) => code === clientSubnetOption);
  if (!option) return undefined;
  const { data } = option;
  const [familyHigh = 0, familyLow = 0, source = 0, scope = 0] = data;
  const bytes = data.subarray(headBytes);
  const size = families[(familyHigh << 8) | familyLow];
  if (data.length < headBytes || scope !== 0 || bytes.length !== Math.ceil(source / 8)) return "malformed";
  if (source === 0) return { subnet: undefined, option };
  if (size === undefined || source > size * 8) return "malformed";
  const unused = bytes.length * 8 - source;
  if (((bytes.at(-1) ?? 0) & ((1 << unused) - 1)) !== 0) return "malformed";
  const addressBytes = new Uint8Array(size);
  addressBytes.set(bytes);
  return { subnet: cidrFromIp(ipFromBytes(addressBytes), source), option };
}

/** Builds the option for the reply. */
export function replySubnet({ option }: ClientSubnet, tailored: boolean): EdnsOption {
  const data = Uint8Array.from(option.data);
  data[3] = tailored ? (data[2] ?? 0) : 0;
  return { code: option.code, data };
}

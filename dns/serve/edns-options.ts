/**
 * EDNS options of a reply that depend on the query: the cookie (RFC 7873), the idle timeout over TCP and TLS (RFC
 * 7828), and padding over TLS (RFC 7830, RFC 8467).
 */
import { type Ip, ipToBytes } from "../../base/addr/index.ts";
import type { EdnsOption, Message } from "../wire/message.ts";
import { cookieOption, keepaliveOption, paddingOption } from "../wire/numbers.ts";
import { ClientView, type CookieJar, cookieBytes, isCookieLength } from "./cookie.ts";
import { firstOption, type Transport } from "./reply.ts";

/** RFC 8467 section 4.1: servers pad to multiples of 468 bytes. */
const paddedBlockBytes = 468;

export interface CookieView {
  readonly shown: boolean;
  /** True when this server gave the cookie to this client. */
  readonly known: boolean;
  readonly options: readonly EdnsOption[];
}

export function clientView({ ip }: { readonly ip: Ip }, wallMs: number): ClientView {
  const view = new ClientView();
  view.bytes = ipToBytes(ip);
  view.length = view.bytes.length;
  view.nowSeconds = Math.floor(wallMs / 1000);
  return view;
}

/** Checks the query's cookie and creates the one for the reply. */
export function viewCookie(query: Message, jar: CookieJar, client: ClientView): CookieView {
  const option = firstOption(query, cookieOption);
  if (!option || !isCookieLength(option.data.length)) return { shown: false, known: false, options: [] };
  const known = jar.isValid(option.data, 0, option.data.length, client);
  const data = new Uint8Array(cookieBytes);
  jar.write(option.data, 0, known, client, data, 0);
  return { shown: true, known, options: [{ code: cookieOption, data }] };
}

/** RFC 7828: only if the client asked for it, and never over UDP. @param idleTimeoutMs idle timeout of a connection */
export function keepalive(
  query: Message,
  transport: Transport,
  idleTimeoutMs: number,
): readonly EdnsOption[] {
  if (transport === "udp" || !firstOption(query, keepaliveOption)) return [];
  const data = Buffer.alloc(2);
  data.writeUInt16BE(Math.min(0xffff, Math.floor(idleTimeoutMs / 100)));
  return [{ code: keepaliveOption, data }];
}

/** Pads an encoded reply to a whole block if its query was padded. OPT must be the last record. */
export function padded(query: Message, reply: Uint8Array, ednsOptionBytes: number): Uint8Array {
  if (!firstOption(query, paddingOption)) return reply;
  const fill = (paddedBlockBytes - ((reply.length + 4) % paddedBlockBytes)) % paddedBlockBytes;
  if (reply.length + 4 + fill > 0xffff) return reply;
  const out = Buffer.alloc(reply.length + 4 + fill);
  out.set(reply);
  out.writeUInt16BE(paddingOption, reply.length);
  out.writeUInt16BE(fill, reply.length + 2);
  out.writeUInt16BE(ednsOptionBytes + 4 + fill, reply.length - ednsOptionBytes - 2);
  return out;
}

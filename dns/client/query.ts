/** A small DNS client, for the command line and for checking our own server from outside. */
import { randomInt } from "node:crypto";
import { type Clock, systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import {
  classIn,
  emptyMessage,
  type Message,
  nameFromLabels,
  nameLabels,
  typeNumber,
} from "../wire/index.ts";
import { exchangeTcp, exchangeUdp } from "./exchange.ts";

export interface DnsQuery {
  /** Numeric address. */
  readonly server: string;
  readonly port: number;
  readonly name: string;
  /** Mnemonic such as `SRV`, or `TYPE65`. */
  readonly type: string;
  /** Uses TCP from the start. Otherwise, TCP is used only after a truncated UDP reply. */
  readonly tcp?: boolean;
  readonly timeoutMs?: number;
  /** The RD flag; set by default. */
  readonly recursionDesired?: boolean;
  /** UDP size to advertise by EDNS; 0 disables EDNS. */
  readonly udpBytes?: number;
  readonly clock?: Clock;
}

export const queryTimeoutMsDefault = 3000;
const udpBytesDefault = 1232;

/** @throws DNS_INVALID_OPTION, DNS_INVALID_NAME, DNS_QUERY_FAILED */
export async function queryDns(options: DnsQuery): Promise<Message> {
  const type = typeNumber(options.type);
  if (type === undefined) {
    throw new FabricError(
      "DNS_INVALID_OPTION",
      `query type ${JSON.stringify(options.type)}: unknown record type; use a name such as A, or TYPE123`,
    );
  }
  // Uses the same notation as the reply, in which bytes outside printable ASCII are escaped.
  const bytes = Buffer.from(options.name.replace(/\.$/, "")).toString("latin1");
  const name = nameFromLabels(nameLabels(bytes));
  const udpBytes = options.udpBytes ?? udpBytesDefault;
  const query: Message = {
    ...emptyMessage,
    id: randomInt(0x10000),
    recursionDesired: options.recursionDesired ?? true,
    questions: [{ name, type, class: classIn }],
    ...(udpBytes > 0 ? { edns: { udpBytes, version: 0, dnssecOk: false, options: [] } } : {}),
  };
  const server = { address: options.server, port: options.port };
  const limits = {
    timeoutMs: options.timeoutMs ?? queryTimeoutMsDefault,
    clock: options.clock ?? systemClock,
  };
  const reply = options.tcp ? undefined : await exchangeUdp(server, query, limits);
  return reply && !reply.truncated ? reply : exchangeTcp(server, query, limits);
}

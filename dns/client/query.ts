/** The client of `heddle dns`. It loads dns2 with its first query. */
import { randomInt } from "node:crypto";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { emptyMessage, type Message } from "../wire/message.ts";
import { nameFromLabels, nameLabels } from "../wire/name.ts";
import { classIn, typeNumber } from "../wire/numbers.ts";
import { exchangeTcp, exchangeUdp, ownCodec } from "./exchange.ts";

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
}

const queryTimeoutMsDefault = 3000;
const udpBytes = 1232;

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
  const labels = nameLabels(bytes);
  const query: Message = {
    ...emptyMessage,
    id: randomInt(0x10000),
    recursionDesired: options.recursionDesired ?? true,
    questions: [{ name: nameFromLabels(labels), type, class: classIn }],
    edns: { udpBytes, version: 0, dnssecOk: false, options: [] },
  };
  const server = { address: options.server, port: options.port };
  // dns2 cannot express a dot within a label.
  const hasDot = labels.some((label) => label.includes("."));
  const exchange = {
    timeoutMs: options.timeoutMs ?? queryTimeoutMsDefault,
    clock: systemClock,
    codec: hasDot ? ownCodec : (await import("./dns2-codec.ts")).dns2Codec,
  };
  const reply = options.tcp ? undefined : await exchangeUdp(server, query, exchange);
  return reply && !reply.truncated ? reply : exchangeTcp(server, query, exchange);
}

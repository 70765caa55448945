/**
 * Limits and timeouts of the communication with Linux. Each is defined where it is used, and collected here for
 * status output and documentation.
 */
import { filteredFlowsMin, flowFiltersMax } from "./conntrack/flows.ts";
import { burstMs } from "./event-feed.ts";
import { bufferMaxBytes } from "./netlink/message-writer.ts";
import {
  answerTimeoutMs,
  batchMax,
  batchMaxBytes,
  dumpAttemptsMax,
  receiveBufferBytes,
  sendBufferBytes,
} from "./netlink/netlink-socket.ts";
import { nftRestartDelayMs } from "./netlink/nft-notifications.ts";
import { routeRestartDelayMs } from "./netlink/route-notifications.ts";
import { queueBytes } from "./netlink/subscription.ts";
import { nftOutputMaxBytes, nftTimeoutMs } from "./nft/nft.ts";
import { nftSessionLineMaxBytes, nftSessionMaxBytes } from "./nft/nft-session.ts";
import { trafficLimits } from "./traffic/netlink-traffic.ts";

export const kernelLimits = {
  batchMax,
  batchMaxBytes,
  bufferMaxBytes,
  sendBufferBytes,
  receiveBufferBytes,
  answerTimeoutMs,
  dumpAttemptsMax,
  queueBytes,
  routeRestartDelayMs,
  nftRestartDelayMs,
  burstMs,
  flowFiltersMax,
  filteredFlowsMin,
  ...trafficLimits,
  nftTimeoutMs,
  nftOutputMaxBytes,
  nftSessionLineMaxBytes,
  nftSessionMaxBytes,
} as const;

/**
 * Converts nftables notifications (NETLINK_NETFILTER, group NFNLGRP_NFTABLES) to topics of single tables. Linux
 * sends one message per object, with the name of its table, so changes to other tables wake no reader. Changes
 * by Heddle's own nft(8) are recognized by the port of its socket, which is its process id.
 *
 * A transaction wakes a table's reader once. Its messages can arrive far apart, and a second wake-up would replace the
 * repaired table again, which loses its counts. Tables of the same name in other families are repaired with it, so they
 * count as changed at the same moment.
 *
 * A program that loads a set of 100,000 elements overruns the queue. Every subscribed table then counts as
 * changed, but only after `restartDelayMs`, because each check starts a process and the flood may continue. Heddle's
 * own large tables overrun it too, and writing them again would never end. So a loss counts only if another program
 * has committed a transaction whose end was not received.
 */
import type { EventFeed } from "../event-feed.ts";
import type { KernelTopic, NftTopic } from "../kernel.ts";
import type { RecentRuns } from "../nft/recent-runs.ts";
import { nftables } from "./constants.ts";
import { type NetlinkMessage, readAttributes, readText } from "./message-reader.ts";
import { nftFamilies, nftHeaderLength } from "./nft-queries.ts";
import type { NotificationSource } from "./subscription.ts";

const netlinkNetfilter = 12;
const anyTable = "nft any table";

/** The same for nftables. */
export const nftRestartDelayMs = 1000;

/** Undefined when none of the topics is a table. `countForeign` returns the number of other programs' transactions. */
export function nftSource(
  topics: readonly KernelTopic[],
  feed: EventFeed,
  ownRuns: RecentRuns,
  countForeign: () => number,
): NotificationSource | undefined {
  const tables = topics.filter((topic): topic is NftTopic => topic.startsWith("nft "));
  if (tables.length === 0) return undefined;
  let received = countForeign();
  /** The tables that the unfinished transaction has changed, with its sender and generation. */
  const reported = new Map<NftTopic, string>();
  return {
    protocol: netlinkNetfilter,
    groups: 1 << (nftables.group - 1),
    restartDelayMs: nftRestartDelayMs,
    onMessage: (message) => {
      if (ownRuns.has(message.port)) return;
      if ((message.type & 0xff) === nftables.newGeneration) {
        received++;
        if (tables.includes(anyTable)) feed.change(anyTable);
        reported.clear();
      }
      const topic = topicOf(message);
      if (topic === undefined || !tables.includes(topic)) return;
      // `res_id` of `struct nfgenmsg` has the low bits of the generation.
      const transaction = `${message.port} ${message.body.readUInt16BE(2)}`;
      if (reported.get(topic) === transaction) return;
      for (const table of tables.filter((each) => nameOf(each) === nameOf(topic))) {
        reported.set(table, transaction);
        feed.change(table);
      }
    },
    lost: () => {
      const committed = countForeign();
      const isReported = (table: NftTopic) => committed === received + 1 && reported.has(table);
      if (committed !== received) for (const table of tables) if (!isReported(table)) feed.change(table);
      reported.clear();
      received = committed;
    },
  };
}

function nameOf(topic: NftTopic): string {
  return topic.slice(topic.indexOf(" ", "nft ".length) + 1);
}

/** Undefined for a message without a table. @throws KERNEL_BAD_MESSAGE */
export function topicOf({ type, body }: Pick<NetlinkMessage, "type" | "body">): NftTopic | undefined {
  if (type >> 8 !== nftables.subsystem || (type & 0xff) === nftables.newGeneration) return undefined;
  const name = readText(readAttributes(body, nftHeaderLength), nftables.tableName);
  const family = nftFamilies.get(body.readUInt8(0));
  return name === undefined || family === undefined ? undefined : `nft ${family} ${name}`;
}

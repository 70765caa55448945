/** Converts rtnetlink notifications (NETLINK_ROUTE multicast groups, rtnetlink(7)) to topics. */
import { localTable } from "../entries.ts";
import type { EventFeed } from "../event-feed.ts";
import type { EntryChange, KernelTopic, NftTopic } from "../kernel.ts";
import { isFloating, readAddress } from "./address-codec.ts";
import { messageType } from "./constants.ts";
import { type NetlinkMessage, readAttributes } from "./message-reader.ts";
import { readFdbEntry, readNeighbour } from "./neighbour-codec.ts";
import { readRoute } from "./route-codec.ts";
import { readRule } from "./rule-codec.ts";
import type { NotificationSource } from "./subscription.ts";

type RouteTopic = Exclude<KernelTopic, NftTopic>;

const netlinkRoute = 0;
/** RTN_BROADCAST, RTN_ANYCAST and RTN_MULTICAST. */
const groupRouteTypes = [3, 4, 5];

/** Bits of RTNLGRP_* by topic; neighbour and FDB entries share one group. */
const groupsOf: Readonly<Record<RouteTopic, number>> = {
  link: groupBit(1),
  neighbour: groupBit(3),
  qdisc: groupBit(4),
  address: groupBit(5) | groupBit(9),
  route: groupBit(7) | groupBit(11),
  rule: groupBit(8) | groupBit(19),
  sysctl: groupBit(24) | groupBit(25),
};

const topicOfType = new Map<number, RouteTopic>([
  [messageType.newLink, "link"],
  [messageType.deleteLink, "link"],
  [messageType.newAddress, "address"],
  [messageType.deleteAddress, "address"],
  [messageType.newRoute, "route"],
  [messageType.deleteRoute, "route"],
  [messageType.newNeighbour, "neighbour"],
  [messageType.deleteNeighbour, "neighbour"],
  [messageType.newRule, "rule"],
  [messageType.deleteRule, "rule"],
  [messageType.newQdisc, "qdisc"],
  [messageType.deleteQdisc, "qdisc"],
  [messageType.newFilter, "qdisc"],
  [messageType.deleteFilter, "qdisc"],
  [messageType.newNetconf, "sysctl"],
  [messageType.deleteNetconf, "sysctl"],
]);

/** Delay after an overrun before Heddle subscribes to links, routes and neighbours again. */
export const routeRestartDelayMs = 20;

/** Undefined when rtnetlink reports none of the topics. */
export function routeSource(topics: readonly KernelTopic[], feed: EventFeed): NotificationSource | undefined {
  const groups = topics.reduce((mask, topic) => mask | (groupsOf[topic as RouteTopic] ?? 0), 0);
  if (groups === 0) return undefined;
  return {
    protocol: netlinkRoute,
    groups,
    restartDelayMs: routeRestartDelayMs,
    onMessage: (message) => {
      const topic = topicOfType.get(message.type);
      // Floating addresses are renewed every second.
      if (topic === "address" && isFloating(message.body)) return;
      if (topic === undefined || (topic === "route" && isGroupRoute(message.body))) return;
      // Linux keeps a neighbour for each multicast address, and reports only its end.
      if (message.type === messageType.deleteNeighbour && !entryOf(message)) return;
      if (topic === "link") return feed.changeLink(topic, message.body.readInt32LE(4));
      const index = topic === "sysctl" ? settingsIndexOf(message.body) : 0;
      if (index > 0) feed.changeLink("sysctl", index);
      else feed.change(topic, () => entryOf(message));
    },
    lost: () => feed.overrun(),
  };
}

/** True for the broadcast, anycast and multicast routes that Linux keeps for each link and address. No dump returns them. */
function isGroupRoute(body: Buffer): boolean {
  return body.readUInt8(4) === localTable && groupRouteTypes.includes(body.readUInt8(7));
}

/** NETCONFA_IFINDEX follows `struct netconfmsg`. It is negative for `all` and `default`. */
function settingsIndexOf(body: Buffer): number {
  return readAttributes(body, 4).get(1)?.readInt32LE() ?? 0;
}

/** Returns undefined for objects that are no table entries. */
function entryOf({ type, body }: NetlinkMessage): EntryChange | undefined {
  switch (type) {
    case messageType.newAddress:
    case messageType.deleteAddress: {
      const address = readAddress(body);
      return address && { kind: "address", address, gone: type === messageType.deleteAddress };
    }
    case messageType.newRoute:
    case messageType.deleteRoute: {
      const route = readRoute(body);
      return route && { kind: "route", route, gone: type === messageType.deleteRoute };
    }
    case messageType.newNeighbour:
    case messageType.deleteNeighbour: {
      const gone = type === messageType.deleteNeighbour;
      const neighbour = readNeighbour(body);
      if (neighbour) return { kind: "neighbour", neighbour, gone };
      const entry = readFdbEntry(body);
      return entry && { kind: "fdb", entry, gone };
    }
    case messageType.newRule:
    case messageType.deleteRule: {
      const rule = readRule(body);
      return rule && { kind: "rule", rule, gone: type === messageType.deleteRule };
    }
    default:
      return undefined;
  }
}

function groupBit(group: number): number {
  return 1 << (group - 1);
}

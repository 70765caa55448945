/**
 * Encodes one operation as one netlink request: type, flags, body, and the errors that mean "already in this
 * state". Pure. `apply.ts` handles operations that need more than one request (creating a link with an alias,
 * looking up a name).
 */

import { isFloodMac } from "../entries.ts";
import type { KernelOperation, LinkRef } from "../operation.ts";
import type { ErrnoName } from "../refusal.ts";
import { writeAddress } from "./address-codec.ts";
import { flag, messageType } from "./constants.ts";
import { writeLinkHeader } from "./link-codec.ts";
import type { MessageWriter } from "./message-writer.ts";
import { writeFdbEntry, writeNeighbour } from "./neighbour-codec.ts";
import { writeRoute } from "./route-codec.ts";
import { writeRule } from "./rule-codec.ts";

export interface NetlinkRequest {
  readonly type: number;
  readonly flags: number;
  readonly write: (writer: MessageWriter) => void;
  /** Errors after which the namespace is in the desired state anyway. */
  readonly settled: readonly ErrnoName[];
}

export type EntryOperation = Exclude<
  KernelOperation,
  { readonly op: "link.create" | "link.change" | "sysctl.put" }
>;

const put = flag.create | flag.replace;

/** @param indexOf the index of a link; throws when there is none of that name */
export function requestOf(operation: EntryOperation, indexOf: (ref: LinkRef) => number): NetlinkRequest {
  switch (operation.op) {
    case "link.delete": {
      const index = indexOf(operation.link);
      return remove(messageType.deleteLink, (writer) => writeLinkHeader(writer, index), ["ENODEV"]);
    }
    case "address.put":
    case "address.delete": {
      const entry = {
        linkIndex: indexOf(operation.link),
        ip: operation.ip,
        prefix: operation.prefix,
        ...(operation.isDeprecated && { isDeprecated: operation.isDeprecated }),
      };
      const write = (writer: MessageWriter) =>
        writeAddress(writer, entry, operation.scope, operation.floating);
      return operation.op === "address.put"
        ? { type: messageType.newAddress, flags: put, write, settled: [] }
        : remove(messageType.deleteAddress, write, ["EADDRNOTAVAIL", "ENODEV"]);
    }
    case "route.put":
    case "route.delete": {
      const { route } = operation;
      const index = route.link === undefined ? undefined : indexOf(route.link);
      return operation.op === "route.put"
        ? {
            type: messageType.newRoute,
            flags: put,
            write: (w) => writeRoute(w, route, "put", index),
            settled: [],
          }
        : remove(messageType.deleteRoute, (w) => writeRoute(w, route, "delete", index), [
            "ESRCH",
            "ENODEV",
            "ENOENT",
          ]);
    }
    case "rule.put":
    case "rule.delete": {
      const write = (writer: MessageWriter) => writeRule(writer, operation.rule);
      return operation.op === "rule.put"
        ? { type: messageType.newRule, flags: flag.create | flag.exclusive, write, settled: ["EEXIST"] }
        : remove(messageType.deleteRule, write, ["ENOENT", "ESRCH"]);
    }
    case "neighbour.put":
    case "neighbour.delete": {
      const index = indexOf(operation.neighbour.link);
      const write = (writer: MessageWriter) => writeNeighbour(writer, operation.neighbour, index);
      return operation.op === "neighbour.put"
        ? { type: messageType.newNeighbour, flags: put, write, settled: [] }
        : remove(messageType.deleteNeighbour, write, ["ENOENT", "ENODEV"]);
    }
    case "fdb.put":
    case "fdb.delete": {
      const index = indexOf(operation.entry.link);
      const write = (writer: MessageWriter) => writeFdbEntry(writer, operation.entry, index);
      if (operation.op === "fdb.delete")
        return remove(messageType.deleteNeighbour, write, ["ENOENT", "ENODEV", "EOPNOTSUPP"]);
      const isFlood = isFloodMac(operation.entry.mac);
      const flags = isFlood ? flag.create | flag.append : put;
      return { type: messageType.newNeighbour, flags, write, settled: isFlood ? ["EEXIST"] : [] };
    }
    default:
      return operation satisfies never;
  }
}

function remove(
  type: number,
  write: (writer: MessageWriter) => void,
  settled: readonly ErrnoName[],
): NetlinkRequest {
  return { type, flags: 0, write, settled };
}

/** Outlines the tables of iptables-legacy by IPT_SO_GET_INFO (linux/netfilter_ipv4/ip_tables.h), without a process. */
import { existsSync, readFileSync } from "node:fs";
import { closeDescriptor, openSocket } from "../libc/libc.ts";
import { getSocketOption } from "../libc/socket-option.ts";

/** AF_INET with SOL_IP, and AF_INET6 with SOL_IPV6. */
const families = [
  { family: "ip", domain: 2, level: 0 },
  { family: "ip6", domain: 10, level: 41 },
] as const;
const datagramSocket = 2;
const getInfo = 64;
/** `struct ipt_getinfo`: the table's name, the offset of each hook, and the number and size of the rules. */
const infoBytes = 84;
const hooksOffset = 32;
const entriesOffset = 76;

/** Works in the namespace of the calling thread. @throws KERNEL_REFUSED */
export function outlineLegacyTables(): string {
  return legacyTables()
    .map(({ info }) => info.toString("base64"))
    .join();
}

/** An empty table has one entry per hook for the policy, and one for its end. @throws KERNEL_REFUSED */
export function emptyLegacyTables(): string[] {
  const hookCount = (info: Buffer) => info.readUInt32LE(hooksOffset).toString(2).replaceAll("0", "").length;
  return legacyTables()
    .filter(({ info }) => info.readUInt32LE(entriesOffset) === hookCount(info) + 1)
    .map(({ name }) => name);
}

function legacyTables(): { name: string; info: Buffer }[] {
  return families.flatMap(({ family, domain, level }) => {
    const path = `/proc/thread-self/net/${family}_tables_names`;
    // Only existing tables, because asking for one creates it.
    const tables = (existsSync(path) && readFileSync(path, "latin1").match(/.+/g)) || [];
    return tables.map((table) => ({ name: `${family} ${table}`, info: infoOf(table, domain, level) }));
  });
}

function infoOf(table: string, domain: number, level: number): Buffer {
  const info = Buffer.alloc(infoBytes);
  info.write(table, "latin1");
  const fd = openSocket(domain, datagramSocket, 0);
  // After a failure, the name alone is the outline.
  getSocketOption(fd, level, getInfo, info);
  closeDescriptor(fd);
  return info;
}

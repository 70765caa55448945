/** Addresses in the form that the C library wants: `struct sockaddr_in` and `sockaddr_in6`. */
import { familyOf, type Ip, ipToBytes } from "../../base/addr/index.ts";

export const addressFamily = { 4: 2, 6: 10 } as const;

export function socketAddress(ip: Ip, port: number): Buffer {
  const family = familyOf(ip);
  const address = Buffer.alloc(family === 4 ? 16 : 28);
  address.writeUInt16LE(addressFamily[family], 0);
  address.writeUInt16BE(port, 2);
  address.set(ipToBytes(ip), family === 4 ? 4 : 8);
  return address;
}

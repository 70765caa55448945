/** Agents and servers as Consul describes the members of its gossip pool. The ports are shown, but not open. */
import { consulServerPort } from "../../../registry/index.ts";

/** The release of Consul whose API is served. Tools compare it with the release that they need. */
export const consulVersion = "1.22.0";

const gossipPort = 8301;
const aliveStatus = 1;
const failedStatus = 4;

export interface Member {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly datacenter: string;
  readonly isServer: boolean;
  readonly isAlive: boolean;
}

export function memberJson({ name, id, address, datacenter, isServer, isAlive }: Member) {
  return {
    Name: name,
    Addr: address,
    Port: gossipPort,
    Tags: {
      build: `${consulVersion}:heddle`,
      dc: datacenter,
      id,
      role: isServer ? "consul" : "node",
      segment: "",
      vsn: "2",
      ...(isServer && { port: String(consulServerPort) }),
    },
    Status: isAlive ? aliveStatus : failedStatus,
    ProtocolMin: 1,
    ProtocolMax: 5,
    ProtocolCur: 2,
    DelegateMin: 2,
    DelegateMax: 5,
    DelegateCur: 4,
  };
}

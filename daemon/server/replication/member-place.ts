/** Derives the directory, the name and the address of a server's member of etcd from the server's options. */
import { networkInterfaces } from "node:os";
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import type { MemberOptions } from "../../../etcd/index.ts";
import type { ServerOptions } from "../../process/options.ts";
import { serverIdentity } from "../server-identity.ts";
import { memberDirectory } from "./join-record.ts";

/** Returns the path of `sqlite:PATH`. */
export function storeFile(spec: string): string | undefined {
  return /^sqlite:(.+)$/s.exec(spec)?.[1];
}

export type MemberPlace = Pick<
  ServerOptions,
  "dataDir" | "node" | "advertise" | "grpc" | "grpcAdvertise" | "http"
>;

export function memberOf(options: MemberPlace): Pick<MemberOptions, "directory" | "name" | "address"> {
  return {
    directory: memberDirectory(options.dataDir),
    name: (options.node ?? serverIdentity(options).name).toLowerCase(),
    address: memberAddress(options),
  };
}

/** etcd needs an address of this host, so an advertised address outside a NAT does not count. */
function memberAddress(options: MemberPlace): Ip {
  const { grpc, grpcAdvertise, advertise } = options;
  if (grpc && grpc.ip !== "0.0.0.0" && grpc.ip !== "::") return grpc.ip;
  const links = networkInterfaces();
  const own = Object.values(links).flatMap((addresses = []) => addresses.map(({ address }) => address));
  const chosen = [grpcAdvertise?.replace(/^\[|\]?:\d+$/g, ""), advertise].find((each) =>
    own.includes(each ?? ""),
  );
  return chosen === undefined ? serverIdentity(options).address : parseIp(chosen);
}

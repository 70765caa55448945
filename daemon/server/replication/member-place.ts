/** Derives the directory, the name and the address of a server's member of etcd from the server's options. */

import type { Ip } from "../../../base/addr/index.ts";
import { keptNodeName } from "../../process/machine.ts";
import type { ServerOptions } from "../../process/options.ts";
import { serverName } from "../server-identity.ts";
import { memberDirectory } from "./join-record.ts";
import type { MemberOptions } from "./member/member-options.ts";

/** Returns the path of `sqlite:PATH`. */
export function storeFile(spec: string): string | undefined {
  return /^sqlite:(.+)$/s.exec(spec)?.[1];
}

export type MemberPlace = Pick<ServerOptions, "dataDir" | "node" | "grpc"> & { readonly address: Ip };

export function memberOf(place: MemberPlace): Pick<MemberOptions, "directory" | "name" | "address"> {
  const { dataDir, node = keptNodeName(dataDir) ?? serverName(), address } = place;
  return { directory: memberDirectory(dataDir), name: node.toLowerCase(), address };
}

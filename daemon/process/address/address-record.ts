/** The file with the addresses that a process had last. It lasts as long as the node's identity. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { makeDirectory, readText, writeWhole } from "../../../base/files/index.ts";
import { parseJson } from "../../../base/text/index.ts";

export interface AddressRecord {
  readonly addresses: readonly Ip[];
  /** Addresses or names of the servers to which they lead. */
  readonly servers: readonly string[];
  /** The name of the link with the first address. */
  readonly link?: string | undefined;
  /** True for a node of 0.6.0 or earlier. Its fabric works with the address of the default route, so an upgrade keeps that. */
  readonly usesDefaultRoute: boolean;
  /** The value of `--public-address`, and the address at which servers have seen the machine since. Another value voids it. */
  readonly publicAddress?: { readonly declared: Ip; readonly current: Ip } | undefined;
}

/** A server beside an agent of its own has another file, because their options differ. */
function addressRecordPath(dataDir: string, role: "node" | "server"): string {
  return join(dataDir, role === "node" ? "address.json" : "server-address.json");
}

export const noRecord: AddressRecord = {
  addresses: [],
  servers: [],

  usesDefaultRoute: false,
};

export function readAddressRecord(dataDir: string, role: "node" | "server"): AddressRecord {
  const path = addressRecordPath(dataDir, role);
  if (!existsSync(path))
    return { ...noRecord, usesDefaultRoute: role === "node" && existsSync(join(dataDir, "node.json")) };
  try {
    const { addresses, servers, link, usesDefaultRoute, publicAddress } = parseJson(
      readText("", path),
    ) as AddressRecord;
    return {
      addresses: addresses.filter(isIp).map(parseIp),
      servers: servers.map(String),
      link,
      usesDefaultRoute,
      ...(publicAddress && isIp(publicAddress.current) && { publicAddress }),
    };
  } catch {
    return noRecord;
  }
}

/** @throws FILES_DIRECTORY_FAILED, FILES_WRITE_FAILED */
export function writeAddressRecord(dataDir: string, role: "node" | "server", record: AddressRecord): void {
  const path = addressRecordPath(dataDir, role);
  makeDirectory(dirname(path), 0o700);
  writeWhole(path, `${JSON.stringify(record)}\n`, 0o600);
}

/** Lists the files of this node's WireGuard. The purge deletes the link, upon which `wireguard-go` exits. */
import { networkInterfaces } from "node:os";
import { wireguardGoSocket } from "../../kernel/index.ts";
import { contactsPath, keyPath, wireguardPrefix } from "../../overlay/index.ts";

/** Must be called while the link exists. */
export function wireguardFiles(dataDir: string): readonly string[] {
  const links = Object.keys(networkInterfaces()).filter((name) => name.startsWith(wireguardPrefix));
  return [keyPath(dataDir), contactsPath(dataDir), ...links.map(wireguardGoSocket)];
}

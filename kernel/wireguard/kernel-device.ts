/**
 * The kernel's WireGuard. Each call opens a socket and looks up the number of the generic netlink family, which changes
 * when the module is reloaded.
 */
import { FabricError } from "../../base/errors/index.ts";
import { withinNetns, withNetns } from "../libc/netns.ts";
import { flag, ifla, messageType } from "../netlink/constants.ts";
import { writeLinkHeader } from "../netlink/link-codec.ts";
import { badMessage, readAttributes } from "../netlink/message-reader.ts";
import { NetlinkSocket, openChannel } from "../netlink/netlink-socket.ts";
import { refusedErrno } from "../refusal.ts";
import type { WireguardChange, WireguardDevice, WireguardState } from "./device.ts";
import {
  changeMessages,
  genericHeaderBytes,
  readState,
  writeGenericHeader,
  writeQuery,
} from "./device-codec.ts";

const protocol = { route: 0, generic: 16 } as const;
/** GENL_ID_CTRL, CTRL_CMD_GETFAMILY, CTRL_ATTR_FAMILY_ID and CTRL_ATTR_FAMILY_NAME. */
const controller = { type: 16, getFamily: 3, familyId: 1, familyName: 2 } as const;

export class KernelDevice implements WireguardDevice {
  readonly engine = "kernel";
  readonly #name: string;
  readonly #netns: string | undefined;

  constructor(name: string, netns?: string) {
    this.#name = name;
    this.#netns = netns;
  }

  async create(): Promise<void> {
    try {
      withSocket(protocol.route, this.#netns, (socket) =>
        socket.ask(`ip link add ${this.#name} type wireguard`, messageType.newLink, (writer) => {
          writer.flag(flag.create | flag.exclusive);
          writeLinkHeader(writer, 0);
          writer.attributeText(ifla.name, this.#name);
          writer.nest(ifla.linkInfo, () => writer.attributeText(ifla.infoKind, "wireguard"));
        }),
      );
    } catch (cause) {
      if (refusedErrno(cause) !== "EOPNOTSUPP") throw cause;
      throw new FabricError(
        "KERNEL_WIREGUARD_MISSING",
        "create a WireGuard device: this kernel has no WireGuard",
        { fix: "install its module, or start the agent with --wireguard-go", cause },
      );
    }
  }

  async read(): Promise<WireguardState> {
    const name = this.#name;
    const bodies = withSocket(protocol.generic, this.#netns, (socket) =>
      socket.dump(
        `wg show ${name}`,
        findFamily(socket),
        (writer) => writeQuery(writer, name),
        (body) => Buffer.from(body),
      ),
    );
    return readState(bodies);
  }

  async change(change: WireguardChange): Promise<void> {
    withSocket(protocol.generic, this.#netns, (socket) => {
      const family = findFamily(socket);
      for (const write of changeMessages(this.#name, change))
        socket.ask(`wg set ${this.#name}`, family, write);
    });
  }
}

/** Linux loads the module for this question. */
export function hasFamily(): boolean {
  try {
    withSocket(protocol.generic, undefined, findFamily);
    return true;
  } catch (error) {
    if (refusedErrno(error) === "ENOENT") return false;
    throw error;
  }
}

function findFamily(socket: NetlinkSocket): number {
  const answer = socket.ask("find the netlink family wireguard", controller.type, (writer) =>
    writeGenericHeader(writer, controller.getFamily).attributeText(controller.familyName, "wireguard"),
  );
  const id = answer && readAttributes(answer.body, genericHeaderBytes).get(controller.familyId);
  if (!id) throw badMessage("the family wireguard", "its number is missing");
  return id.readUInt16LE();
}

function withSocket<T>(
  protocolNumber: number,
  netns: string | undefined,
  use: (socket: NetlinkSocket) => T,
): T {
  const open = () => new NetlinkSocket(openChannel(protocolNumber));
  const socket = netns === undefined ? open() : withNetns(netns, (fd) => withinNetns(fd, open));
  try {
    return use(socket);
  } finally {
    socket.close();
  }
}

/**
 * Finds the sockets of the host that listen on given ports, and their programs.
 *
 * Cost: one read of each socket table that has such a port; that of TCP ends after its listeners. The processes are searched
 * once per new socket.
 * Source: proc_net(5), and proc_pid_fd(5).
 */
import { open, readdir, readFile, readlink } from "node:fs/promises";
import { type Family, type Ip, ipFromBytes, parseIp } from "../../base/addr/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";

export interface Listener {
  readonly protocol: PublishedPort["protocol"];
  /** 0.0.0.0 or :: for all addresses of one family. */
  readonly ip: Ip;
  readonly port: number;
  /** Absent if the agent does not see the process. */
  readonly program?: string | undefined;
}

interface Socket extends Listener {
  readonly inode: string;
}

/** Returns the inode of the socket with which the agent holds a published port. Such a socket is no listener. */
export type HeldAt = (listener: Listener) => string | undefined;

interface Holder {
  readonly program: string | undefined;
  readonly isDualStack: boolean;
}

/** TCP_LISTEN, and TCP_CLOSE for a socket of UDP without a peer. */
const listeningStates = { tcp: "0A", udp: "07" } as const;
/** Number of the descriptors of one process that are searched for a socket. */
const descriptorsSearchedMax = 2048;
const anyIpv4 = parseIp("0.0.0.0");

export class HostListeners {
  /** By inode. */
  #holders = new Map<string, Promise<Holder>>();
  readonly #heldAt: HeldAt;

  constructor(heldAt: HeldAt) {
    this.#heldAt = heldAt;
  }

  /** Returns the listeners with the protocol and number of one of the ports; one for both families counts twice. */
  async at(ports: readonly PublishedPort[]): Promise<readonly Listener[]> {
    const tables = (["tcp", "udp"] as const).flatMap((protocol) => {
      const numbers = new Set(ports.flatMap((each) => (each.protocol === protocol ? each.hostPort : [])));
      return numbers.size === 0
        ? []
        : ([4, 6] as const).map((family) => readTable(protocol, family, numbers));
    });
    const sockets = (await Promise.all(tables))
      .flat()
      .filter((socket) => this.#heldAt(socket) !== socket.inode);
    const unknown = sockets.filter(({ inode }) => !this.#holders.has(inode));
    const programs = programsOf(new Set(unknown.map(({ inode }) => inode)));
    const found = sockets.map((socket) => ({
      socket,
      holder: this.#holders.get(socket.inode) ?? holderOf(socket, programs, this.#heldAt),
    }));
    this.#holders = new Map(found.map(({ socket, holder }) => [socket.inode, holder]));
    const listeners = found.map(async ({ socket: { protocol, ip, port }, holder }) => {
      const { program, isDualStack } = await holder;
      return (isDualStack ? [ip, anyIpv4] : [ip]).map((each) => ({ protocol, ip: each, port, program }));
    });
    return (await Promise.all(listeners)).flat();
  }
}

async function readTable(
  protocol: keyof typeof listeningStates,
  family: Family,
  numbers: ReadonlySet<number>,
): Promise<readonly Socket[]> {
  // A kernel without IPv6 has no such table.
  const file = await open(`/proc/self/net/${protocol}${family === 6 ? "6" : ""}`).catch(() => undefined);
  const sockets: Socket[] = [];
  try {
    for await (const line of file?.readLines({ autoClose: false }) ?? []) {
      const [, local = "", , state, , , , , , inode = ""] = line.trim().split(/\s+/);
      const [address = "", hexPort] = local.split(":");
      if (hexPort === undefined) continue;
      const isListening = state === listeningStates[protocol];
      if (!isListening && protocol === "tcp") break;
      const port = Number.parseInt(hexPort, 16);
      if (isListening && numbers.has(port)) sockets.push({ protocol, ip: ipOf(address), port, inode });
    }
  } finally {
    await file?.close();
  }
  return sockets;
}

/** The table has words of 32 bits in the host's byte order, and may have an IPv4 address in its mapped form. */
function ipOf(hex: string): Ip {
  return ipFromBytes(Buffer.from(hex.replace(/^0{16}FFFF0000/, ""), "hex").swap32());
}

/** No table shows IPV6_V6ONLY, so a socket on :: counts for IPv4 too if the port cannot be bound there. */
async function holderOf(
  { protocol, ip, port, inode }: Socket,
  programs: Promise<ReadonlyMap<string, string>>,
  heldAt: HeldAt,
): Promise<Holder> {
  const program = (await programs).get(inode);
  if (ip !== "::" || heldAt({ protocol, ip: anyIpv4, port })) return { program, isDualStack: false };
  const { probePort } = await import("../docker/driver/port-bindings.ts");
  return {
    program,
    isDualStack: (await probePort({ protocol, hostPort: port, ip: anyIpv4, port })) === undefined,
  };
}

/** Returns the name of a process that has the socket, by inode. Processes may end during the search. */
async function programsOf(inodes: ReadonlySet<string>): Promise<ReadonlyMap<string, string>> {
  const programs = new Map<string, string>();
  const pids = inodes.size === 0 ? [] : (await readdir("/proc")).filter((name) => /^\d+$/.test(name));
  // The newest process comes first, because systemd keeps the sockets that it passes to a service.
  for (const pid of pids.toSorted((a, b) => Number(b) - Number(a))) {
    if (programs.size === inodes.size) break;
    const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => []);
    // A program opens its listeners before its connections.
    const targets = descriptors
      .toSorted((a, b) => Number(a) - Number(b))
      .slice(0, descriptorsSearchedMax)
      .map((each) => readlink(`/proc/${pid}/fd/${each}`).catch(() => ""));
    for (const target of await Promise.all(targets)) {
      const [, inode = ""] = /^socket:\[(\d+)\]$/.exec(target) ?? [];
      if (!inodes.has(inode) || programs.has(inode)) continue;
      const name = await readFile(`/proc/${pid}/comm`, "utf8").catch(() => undefined);
      if (name) programs.set(inode, name.trim());
    }
  }
  return programs;
}

/**
 * Keeps listening sockets in systemd's file descriptor store, from which the next process of the unit inherits them.
 * systemd closes them when the unit stops for good.
 *
 * The name of a descriptor describes its address, so a process takes only the sockets that its configuration asks for.
 *
 * Sources: sd_notify(3), sd_listen_fds(3), https://systemd.io/FILE_DESCRIPTOR_STORE/.
 */
import { hash } from "node:crypto";
import { lstatSync } from "node:fs";
import { familyOf, parseIp } from "../base/addr/index.ts";
import { messageOf } from "../base/errors/index.ts";
import type { SocketAddress, SocketKeeper } from "../base/files/index.ts";
import {
  bindSocket,
  closeDescriptor,
  duplicateDescriptor,
  listenOn,
  openSocket,
  sendMessage,
  setSocketOption,
} from "./libc/libc.ts";
import { addressFamily, socketAddress } from "./packets/socket-address.ts";
import { refusal, refusedErrno } from "./refusal.ts";

const firstInherited = 3;
const unixFamily = 1;
const stream = 1;
const datagrams = 2;
const socketLevel = 1;
const reuseAddress = [socketLevel, 2] as const;
const onlyIpv6 = [41, 26] as const;
const passDescriptors = 1;
const on = Buffer.from(Int32Array.of(1).buffer);
const pathBytesMax = 107;
/** Linux lowers it to net.core.somaxconn. All clients of a restart must fit. */
const backlog = 4096;
/** systemd closes its copy of a released socket a moment later, and only then is the port free. */
const release = { tries: 100, pauseMs: 10 } as const;

export class DescriptorStore implements SocketKeeper {
  readonly hasInherited: boolean;
  readonly #manager: Buffer;
  readonly #sockets = new Map<string, number>();
  /** Names of the inherited sockets that no listener has asked for. */
  readonly #unused = new Set<string>();

  /** Takes the inherited sockets; call it once. Returns undefined without a service manager. */
  static open(env: NodeJS.ProcessEnv): DescriptorStore | undefined {
    const manager = env["NOTIFY_SOCKET"];
    if (!manager) return undefined;
    // Child processes inherit the variables, and ignore them by this same test.
    const names = env["LISTEN_PID"] === `${process.pid}` ? env["LISTEN_FDNAMES"] : undefined;
    return new DescriptorStore(manager, names?.split(":") ?? []);
  }

  private constructor(manager: string, inherited: readonly string[]) {
    this.hasInherited = inherited.length > 0;
    this.#manager = unixAddress(manager.replace(/^@/, "\0"));
    for (const [index, name] of inherited.entries()) {
      this.#sockets.set(name, duplicateDescriptor(firstInherited + index));
      this.#unused.add(name);
      closeDescriptor(firstInherited + index);
    }
  }

  udp(address: SocketAddress, open: () => number): number {
    return this.#ofPort("udp", address, open);
  }

  tcp(address: SocketAddress): number {
    const ip = parseIp(address.address);
    return this.#ofPort("tcp", address, () =>
      listener(addressFamily[familyOf(ip)], socketAddress(ip, address.port), (fd) => {
        setSocketOption(fd, ...reuseAddress, on);
        // As in Node, the wildcard of IPv6 serves both families.
        if (familyOf(ip) === 6 && ip !== "::") setSocketOption(fd, ...onlyIpv6, on);
      }),
    );
  }

  hasUnix(path: string): boolean {
    return this.#sockets.has(unixName(path));
  }

  unix(path: string): number {
    if (!this.hasUnix(path)) {
      this.#release((name) => name.startsWith(unixPrefix(path)));
      const mask = process.umask(0o177);
      try {
        const fd = listener(unixFamily, unixAddress(path));
        this.#keep(unixName(path), fd);
      } finally {
        process.umask(mask);
      }
    }
    return this.#use(unixName(path));
  }

  /** Closes the inherited sockets of addresses that are no longer configured. */
  releaseUnused(): void {
    this.#release((name) => this.#unused.has(name));
  }

  /** Closes all sockets, so that clients get an error instead of waiting for a process that cannot start. */
  releaseAll(): void {
    this.#release(() => true);
  }

  #ofPort(protocol: string, { address, port }: SocketAddress, open: () => number): number {
    const prefix = `${protocol}-${port}-`;
    // A name must not contain a colon.
    const name = prefix + address.replaceAll(":", "_");
    if (!this.#sockets.has(name)) this.#keep(name, this.#openBeside(prefix, open));
    return this.#use(name);
  }

  /** An unused socket may hold the port at another address, as after a change from 127.0.0.1 to 0.0.0.0. */
  #openBeside(prefix: string, open: () => number): number {
    let hasReleased = false;
    for (let tries = 1; ; tries++) {
      try {
        return open();
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
        hasReleased ||= this.#release((name) => this.#unused.has(name) && name.startsWith(prefix));
        if (!hasReleased || tries === release.tries) throw error;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, release.pauseMs);
      }
    }
  }

  #use(name: string): number {
    this.#unused.delete(name);
    return duplicateDescriptor(this.#sockets.get(name) ?? -1);
  }

  #keep(name: string, fd: number): void {
    this.#sockets.set(name, fd);
    // struct cmsghdr with one descriptor (cmsg(3)).
    const control = Int32Array.of(20, 0, socketLevel, passDescriptors, fd, 0);
    this.#notify(`FDSTORE=1\nFDPOLL=0\nFDNAME=${name}`, Buffer.from(control.buffer));
  }

  /** Returns true if a socket was selected. */
  #release(selects: (name: string) => boolean): boolean {
    const selected = [...this.#sockets].filter(([name]) => selects(name));
    for (const [name, fd] of selected) {
      this.#sockets.delete(name);
      this.#unused.delete(name);
      closeDescriptor(fd);
      this.#notify(`FDSTOREREMOVE=1\nFDNAME=${name}`, Buffer.alloc(0));
    }
    return selected.length > 0;
  }

  /** A lost message only costs the socket at the next restart. */
  #notify(text: string, control: Buffer): void {
    const fd = openSocket(unixFamily, datagrams, 0);
    sendMessage(fd, Buffer.from(text), this.#manager, control);
    closeDescriptor(fd);
  }
}

function listener(family: number, address: Buffer, prepare?: (fd: number) => void): number {
  const fd = openSocket(family, stream, 0);
  try {
    prepare?.(fd);
    bindSocket(fd, address);
    listenOn(fd, backlog);
    return fd;
  } catch (cause) {
    closeDescriptor(fd);
    throw Object.assign(new Error(messageOf(cause), { cause }), { code: refusedErrno(cause) });
  }
}

function unixPrefix(path: string): string {
  return `unix-${hash("sha256", path).slice(0, 16)}-`;
}

/** The inode tells the kept socket from another file that has taken its path since. */
function unixName(path: string): string {
  return `${unixPrefix(path)}${lstatSync(path, { throwIfNoEntry: false })?.ino}`;
}

/** `struct sockaddr_un`. */
function unixAddress(path: string): Buffer {
  if (Buffer.byteLength(path) > pathBytesMax) throw refusal(`use the socket ${path}`, "ENAMETOOLONG");
  return Buffer.concat([Buffer.from(Uint16Array.of(unixFamily).buffer), Buffer.from(path)]);
}

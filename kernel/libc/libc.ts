/**
 * The few C library calls that Node does not offer. They are synchronous only: koffi's asynchronous calls and
 * callbacks run on other threads, and a thread started between two `setns` stays in the wrong namespace. A
 * koffi call costs about 0.3 µs. Symbols come from the process itself, so glibc and musl need no distinction.
 */
import { errno as lastErrno, load, pointer, sizeof, struct } from "koffi";
import { refusal } from "../refusal.ts";

const self = load(null);

const cSocket = self.func("int socket(int domain, int type, int protocol)") as (...args: number[]) => number;
const cSetns = self.func("int setns(int fd, int nstype)") as (fd: number, type: number) => number;
const cDup3 = self.func("int dup3(int from, int to, int flags)") as (...args: number[]) => number;
const cClose = self.func("int close(int fd)") as (fd: number) => number;
const cListen = self.func("int listen(int fd, int backlog)") as (fd: number, backlog: number) => number;
const cFileControl = self.func("int fcntl(int fd, int command, int value)") as (...args: number[]) => number;
type WithBytes = (fd: number, bytes: Uint8Array, length: number) => number;
const cBind = self.func("int bind(int fd, void *address, uint32_t length)") as WithBytes;
type WithFlags = (fd: number, bytes: Uint8Array, length: number, flags: number) => number;
const cSend = self.func("long send(int fd, void *bytes, size_t length, int flags)") as WithFlags;
const cReceive = self.func("long recv(int fd, void *bytes, size_t length, int flags)") as WithFlags;
const cSendTo = self.func(
  "long sendto(int fd, void *bytes, size_t length, int flags, void *address, uint32_t addressLength)",
) as (...args: [...Parameters<WithFlags>, address: Uint8Array, addressLength: number]) => number;
const messageHeader = struct({
  name: "void *",
  nameLength: "uint32_t",
  parts: pointer(struct({ base: "void *", length: "size_t" })),
  partCount: "size_t",
  control: "void *",
  controlLength: "size_t",
  flags: "int",
});
const cSendMessage = self.func("sendmsg", "long", ["int", pointer(messageHeader), "int"]) as (
  fd: number,
  message: object,
  flags: number,
) => number;
type SetOption = (fd: number, level: number, name: number, value: Uint8Array, length: number) => number;
const cSetOption = self.func(
  "int setsockopt(int fd, int level, int name, void *value, uint32_t length)",
) as SetOption;
const filterProgram = struct({
  count: "uint16_t",
  instructions: pointer(
    struct({ code: "uint16_t", ifTrue: "uint8_t", ifFalse: "uint8_t", operand: "uint32_t" }),
  ),
});
const cSetFilter = self.func("setsockopt", "int", [
  "int",
  "int",
  "int",
  pointer(filterProgram),
  "uint32_t",
]) as (...args: [fd: number, level: number, name: number, program: object, length: number]) => number;

const cMemoryFile = self.func("int memfd_create(const char *name, unsigned int flags)") as (
  name: string,
  flags: number,
) => number;

const cControl = self.func("int ioctl(int fd, unsigned long request, void *argument)") as (
  fd: number,
  request: number,
  argument: Uint8Array,
) => number;

const closeOnExec = 0x80000;
const netNamespace = 0x40000000;

/** Opens a socket that no child process inherits. @throws KERNEL_REFUSED */
export function openSocket(domain: number, type: number, protocol: number): number {
  return checked(cSocket(domain, type | closeOnExec, protocol), "open a socket");
}

export function bindSocket(fd: number, address: Uint8Array): void {
  checked(cBind(fd, address, address.length), "bind a socket");
}

export function listenOn(fd: number, backlog: number): void {
  checked(cListen(fd, backlog), "listen on a socket");
}

export function setSocketOption(fd: number, level: number, name: number, value: Uint8Array): void {
  checked(cSetOption(fd, level, name, value, value.length), `set socket option ${level}/${name}`);
}

/** Sets a program of classic BPF (SO_ATTACH_FILTER in socket(7)). @throws KERNEL_REFUSED */
export function attachFilter(
  fd: number,
  program: readonly (readonly [number, number, number, number])[],
): void {
  const instructions = program.map(([code, ifTrue, ifFalse, operand]) => ({
    code,
    ifTrue,
    ifFalse,
    operand,
  }));
  const value = { count: program.length, instructions };
  checked(cSetFilter(fd, ...filterOption, value, sizeof(filterProgram)), "attach a socket filter");
}

const filterOption = [1, 26] as const;

/** ioctl(2) with an argument that Linux only reads. @throws KERNEL_REFUSED */
export function controlDevice(fd: number, request: number, argument: Uint8Array, action: string): void {
  checked(cControl(fd, request, argument), action);
}

/** Makes `to` a duplicate of `from` and closes the file that `to` had open. */
export function replaceDescriptor(from: number, to: number): void {
  checked(cDup3(from, to, closeOnExec), "duplicate a descriptor");
}

/** Returns a second descriptor of the file, which no child process inherits. */
export function duplicateDescriptor(fd: number): number {
  return checked(cFileControl(fd, duplicateCloseOnExec, 0), "duplicate a descriptor");
}

/** F_DUPFD_CLOEXEC */
const duplicateCloseOnExec = 1030;

export function closeDescriptor(fd: number): void {
  cClose(fd);
}

/** Moves the calling thread into a network namespace; returns 0 or the errno. */
export function enterNetworkNamespace(fd: number): number {
  return cSetns(fd, netNamespace) === 0 ? 0 : lastErrno();
}

/** Opens an unnamed file in memory, which is removed with its last descriptor (memfd_create(2)). */
export function openMemoryFile(name: string): number {
  return checked(cMemoryFile(name, memoryFileCloseOnExec), "make a file in memory");
}

const memoryFileCloseOnExec = 1;

/** Returns the number of bytes sent, or the negative errno. */
export function send(fd: number, bytes: Uint8Array, length: number): number {
  const sent = cSend(fd, bytes, length, 0);
  return sent < 0 ? -lastErrno() : sent;
}

/** Like `send`, to an address in the form of its family; never blocks. */
export function sendTo(fd: number, bytes: Uint8Array, address: Uint8Array): number {
  const sent = cSendTo(fd, bytes, bytes.length, doNotWait, address, address.length);
  return sent < 0 ? -lastErrno() : sent;
}

/** Like `sendTo`, with control messages (cmsg(3)). */
export function sendMessage(fd: number, bytes: Uint8Array, address: Uint8Array, control: Uint8Array): number {
  const message = {
    name: address,
    nameLength: address.length,
    parts: { base: bytes, length: bytes.length },
    partCount: 1,
    control,
    controlLength: control.length,
    flags: 0,
  };
  const sent = cSendMessage(fd, message, doNotWait);
  return sent < 0 ? -lastErrno() : sent;
}

/** MSG_DONTWAIT */
const doNotWait = 0x40;

/** Returns the length of one message (more than the buffer when it was truncated), or the negative errno. */
export function receive(fd: number, buffer: Uint8Array): number {
  const length = cReceive(fd, buffer, buffer.length, truncatedLength);
  return length < 0 ? -lastErrno() : length;
}

/** MSG_TRUNC */
const truncatedLength = 0x20;

function checked(result: number, action: string): number {
  if (result < 0) throw refusal(action, lastErrno());
  return result;
}

/**
 * The plugin binary: passes a call to the agent and returns its reply. It sends
 *
 *     each word of the call, terminated by NUL | NUL | standard input until its end
 *
 * over the agent's unix socket, closes its sending half, and reads
 *
 *     exit status (one byte) | standard output until the end
 *
 * The words are the environment variables that begin with CNI_, or for netavark the arguments. Without an agent
 * it prints an error of its own; a request for versions works without an agent. It allocates no memory, reads
 * no file and needs no library. Every wait except that for standard input has a time limit.
 */

import { endpointLimits } from "../../endpoint/options.ts";
import { requestBytesMax } from "../request.ts";
import type { Program } from "./elf.ts";
import type { Instruction } from "./instruction.ts";
import { append, branchIf, call, jump, label, remaining, spaceLeft, unlessBeginsWith } from "./phrase.ts";

/** Time limit of each single wait for the agent; longer than the agent's own deadline. */
export const answerTimeoutSeconds = endpointLimits.deadlineMs / 1000 + 5;
/** The same for a request for versions or the status, which must not hold up a runtime while the agent hangs. */
export const statusTimeoutSeconds = endpointLimits.statusDeadlineMs / 1000 + 5;

/** The words of a call, and how to recognize a request for versions and one for the status. */
export interface Protocol {
  readonly words: "environment" | "arguments";
  /** Words without this prefix are omitted. */
  readonly prefix: string;
  readonly versionCall: string;
  readonly statusCall: string;
}

/** Identifies an installed binary of any version as Heddle's. */
export const shimSignature = "heddle CNI plugin binary";

export interface CannedAnswer {
  readonly status: number;
  readonly stdout: string;
}

/** The shim's replies when there is none from the agent. */
export interface CannedAnswers {
  readonly version: CannedAnswer;
  readonly status: CannedAnswer;
  readonly noAgent: CannedAnswer;
  readonly noPermission: CannedAnswer;
  readonly noAnswer: CannedAnswer;
  readonly tooLarge: CannedAnswer;
  readonly brokenInput: CannedAnswer;
}

const stdin = 0;
const stdout = 1;
const unixFamily = 1;
const stream = 1;
const closeOnExec = 0x80000;
const socketLevel = 1;
const receiveTimeout = 20;
const sendTimeout = 21;
const noSignal = 0x4000;
const sendingHalf = 1;
/** ECONNRESET: the agent closed the connection without reading the whole request; its reply has arrived. */
const connectionReset = -104;
/** EACCES: the caller is not root. */
const permissionDenied = -13;
const otherCall = 0;
const versionCall = 1;
const statusCall = 2;

export function shimProgram(socketPath: string, protocol: Protocol, canned: CannedAnswers): Program {
  const address = Buffer.concat([Buffer.from([unixFamily, 0]), text(socketPath)]);
  return {
    code: [
      ...(protocol.words === "environment" ? findEnvironment() : findArguments()),
      ...collectWords(),
      ...collectInput(),
      ...connectToAgent(address.length),
      ...sendRequest(),
      ...receiveAnswer(),
      ...printAndExit(),
      ...cannedAnswers(canned),
    ],
    constants: {
      prefix: text(protocol.prefix),
      versionCommand: text(protocol.versionCall),
      statusCommand: text(protocol.statusCall),
      timeout: timeval(answerTimeoutSeconds),
      statusTimeout: timeval(statusTimeoutSeconds),
      address,
      signature: text(shimSignature),
      ...Object.fromEntries(
        Object.entries(canned).map(([name, { stdout }]) => [`text ${name}`, text(stdout)]),
      ),
    },
    memory: { start: "buffer", end: "buffer end", bytes: requestBytesMax },
  };
}

/** Sets keep0 = first element of the environment, after argc, argv and its end mark. */
function findEnvironment(): Instruction[] {
  return [
    { op: "stack", to: "keep0" },
    { op: "loadWord", to: "temp0", at: "keep0" },
    { op: "add", to: "temp0", by: "temp0" },
    { op: "add", to: "temp0", by: "temp0" },
    { op: "add", to: "temp0", by: "temp0" },
    { op: "add", to: "keep0", by: "temp0" },
    { op: "increase", to: "keep0", by: 16 },
  ];
}

/** Sets keep0 = first argument after argc and the program's name; the list ends like the environment. */
function findArguments(): Instruction[] {
  return [
    { op: "stack", to: "keep0" },
    { op: "increase", to: "keep0", by: 16 },
  ];
}

/** Copies the words to the buffer; sets keep1 = end of the request so far, keep2 = the command. */
function collectWords(): Instruction[] {
  return [
    { op: "address", to: "keep1", of: "buffer" },
    { op: "set", to: "keep2", value: otherCall },
    label("next word"),
    { op: "loadWord", to: "arg0", at: "keep0" },
    ...branchIf("arg0", "equal", 0, "words end"),
    { op: "increase", to: "keep0", by: 8 },
    ...unlessBeginsWith("prefix", "next word"),
    ...unlessBeginsWith("versionCommand", "not version"),
    { op: "set", to: "keep2", value: versionCall },
    label("not version"),
    ...unlessBeginsWith("statusCommand", "not status"),
    { op: "set", to: "keep2", value: statusCall },
    label("not status"),
    { op: "loadByte", to: "temp0", at: "arg0" },
    ...append("temp0"),
    { op: "increase", to: "arg0", by: 1 },
    ...branchIf("temp0", "notEqual", 0, "not status"),
    jump("next word"),
    label("words end"),
    { op: "set", to: "temp0", value: 0 },
    ...append("temp0"),
  ];
}

/** Appends standard input to the request until its end. A completely full buffer counts as too large. */
function collectInput(): Instruction[] {
  return [
    label("read input"),
    { op: "set", to: "arg0", value: stdin },
    ...spaceLeft("answer tooLarge"),
    ...call("read", "read input"),
    ...branchIf("result", "equal", 0, "input end"),
    ...branchIf("result", "less", 0, "answer brokenInput"),
    { op: "add", to: "keep1", by: "result" },
    jump("read input"),
    label("input end"),
  ];
}

/** Sets keep3 = the connected socket. SO_SNDTIMEO limits connect and send, SO_RCVTIMEO read: socket(7). */
function connectToAgent(addressBytes: number): Instruction[] {
  return [
    { op: "set", to: "arg0", value: unixFamily },
    { op: "set", to: "arg1", value: stream | closeOnExec },
    { op: "set", to: "arg2", value: 0 },
    { op: "syscall", name: "socket" },
    ...branchIf("result", "less", 0, "no agent"),
    { op: "copy", to: "keep3", from: "result" },
    ...limitWait(receiveTimeout),
    ...limitWait(sendTimeout),
    label("connect"),
    { op: "copy", to: "arg0", from: "keep3" },
    { op: "address", to: "arg1", of: "address" },
    { op: "set", to: "arg2", value: addressBytes },
    ...call("connect", "connect"),
    ...branchIf("result", "equal", permissionDenied, "no permission"),
    ...branchIf("result", "less", 0, "no agent"),
  ];
}

/** Sends the whole buffer. An agent that stops reading has already replied, so the program continues with its reply. */
function sendRequest(): Instruction[] {
  return [
    { op: "address", to: "keep4", of: "buffer" },
    label("send"),
    ...remaining("sent"),
    { op: "copy", to: "arg0", from: "keep3" },
    { op: "copy", to: "arg1", from: "keep4" },
    { op: "set", to: "arg3", value: noSignal },
    { op: "set", to: "arg4", value: 0 },
    { op: "set", to: "arg5", value: 0 },
    ...call("sendto", "send"),
    ...branchIf("result", "less", 0, "sent"),
    { op: "add", to: "keep4", by: "result" },
    jump("send"),
    label("sent"),
    { op: "copy", to: "arg0", from: "keep3" },
    { op: "set", to: "arg1", value: sendingHalf },
    { op: "syscall", name: "shutdown" },
  ];
}

/** Reads the reply into the same buffer; sets keep2 = exit status, keep4 to keep1 = standard output. */
function receiveAnswer(): Instruction[] {
  return [
    { op: "address", to: "keep1", of: "buffer" },
    { op: "copy", to: "keep4", from: "keep1" },
    label("receive"),
    { op: "copy", to: "arg0", from: "keep3" },
    ...spaceLeft("no answer"),
    ...call("read", "receive"),
    ...branchIf("result", "equal", 0, "answer end"),
    ...branchIf("result", "equal", connectionReset, "answer end"),
    ...branchIf("result", "less", 0, "no answer"),
    { op: "add", to: "keep1", by: "result" },
    jump("receive"),
    label("answer end"),
    { op: "compare", left: "keep1", right: "keep4" },
    { op: "branch", when: "equal", to: "no answer" },
    { op: "loadByte", to: "keep2", at: "keep4" },
    { op: "increase", to: "keep4", by: 1 },
  ];
}

/** Writes keep4 to keep1, then exits with status keep2, even if the reader has closed its end. */
function printAndExit(): Instruction[] {
  return [
    label("print"),
    ...remaining("exit"),
    { op: "copy", to: "arg1", from: "keep4" },
    { op: "set", to: "arg0", value: stdout },
    ...call("write", "print"),
    ...branchIf("result", "less", 0, "exit"),
    { op: "add", to: "keep4", by: "result" },
    jump("print"),
    label("exit"),
    { op: "copy", to: "arg0", from: "keep2" },
    { op: "syscall", name: "exit_group" },
  ];
}

function cannedAnswers(canned: CannedAnswers): Instruction[] {
  const answers = Object.entries(canned) as [keyof CannedAnswers, CannedAnswer][];
  const choose = (otherwise: keyof CannedAnswers) => [
    ...branchIf("keep2", "equal", versionCall, "answer version"),
    ...branchIf("keep2", "equal", statusCall, "answer status"),
    jump(`answer ${otherwise}`),
  ];
  return [
    label("no agent"),
    ...choose("noAgent"),
    label("no answer"),
    ...choose("noAnswer"),
    label("no permission"),
    ...branchIf("keep2", "equal", versionCall, "answer version"),
    jump("answer noPermission"),
    ...answers.flatMap(([name, { status, stdout }]): Instruction[] => [
      label(`answer ${name}`),
      { op: "address", to: "keep4", of: `text ${name}` },
      { op: "set", to: "temp0", value: Buffer.byteLength(stdout) },
      { op: "copy", to: "keep1", from: "keep4" },
      { op: "add", to: "keep1", by: "temp0" },
      { op: "set", to: "keep2", value: status },
      jump("print"),
    ]),
  ];
}

/** setsockopt(keep3, SOL_SOCKET, option, timeout). If the kernel refuses, the wait has no time limit. */
function limitWait(option: number): Instruction[] {
  return [
    { op: "copy", to: "arg0", from: "keep3" },
    { op: "set", to: "arg1", value: socketLevel },
    { op: "set", to: "arg2", value: option },
    { op: "address", to: "arg3", of: "timeout" },
    ...branchIf("keep2", "equal", otherCall, `timeout chosen ${option}`),
    { op: "address", to: "arg3", of: "statusTimeout" },
    label(`timeout chosen ${option}`),
    { op: "set", to: "arg4", value: 16 },
    { op: "syscall", name: "setsockopt" },
  ];
}

function timeval(seconds: number): Uint8Array {
  const bytes = Buffer.alloc(16);
  bytes.writeUInt32LE(seconds);
  return bytes;
}

function text(value: string): Uint8Array {
  return Buffer.from(`${value}\0`);
}

/**
 * Builds the plugin binary for this machine's architecture. docs/internals/decisions/runtimes.md#cni-shim explains why it is
 * generated machine code instead of a script or a Node program.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { type CniErrorNumber, cniErrorNumbers, errorAnswer, successAnswer } from "../answer.ts";
import { requestBytesMax } from "../request.ts";
import { newestCniVersion, versionResult } from "../version.ts";
import { arm64 } from "./arm64.ts";
import { assemble } from "./elf.ts";
import type { Architecture } from "./instruction.ts";
import {
  answerTimeoutSeconds,
  type CannedAnswers,
  type Protocol,
  shimProgram,
  shimSignature,
} from "./program.ts";
import { x86_64 } from "./x86-64.ts";

const architectures: ReadonlyMap<string, Architecture> = new Map([
  ["x64", x86_64],
  ["arm64", arm64],
]);

/** `sun_path` of unix(7) has 108 bytes, including the terminating NUL. */
const socketPathBytesMax = 107;

const cni: Protocol = {
  words: "environment",
  prefix: "CNI_",
  versionCall: "CNI_COMMAND=VERSION",
  statusCall: "CNI_COMMAND=STATUS",
};

export interface ShimOptions {
  /** Absolute path of the agent's socket. */
  readonly socketPath: string;
  /** Default: that of CNI. */
  readonly protocol?: Protocol;
  readonly canned?: CannedAnswers;
  /** A value of `process.arch`; default: this machine's. */
  readonly arch?: string;
}

/** True for a binary built by any version of `buildShim`: an ELF file with the signature. */
export function isShim(content: Uint8Array): boolean {
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.byteLength);
  return bytes.subarray(1, 4).toString("latin1") === "ELF" && bytes.includes(shimSignature);
}

/** Returns the path of the socket that such a binary calls: its `sockaddr_un`, which begins with the family 1. */
export function socketOfShim(content: Uint8Array): string | undefined {
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.byteLength);
  const end = isShim(content) ? bytes.indexOf(".sock\0") : -1;
  const start = end < 0 ? -1 : bytes.lastIndexOf("\x01\0/", end);
  return start < 0 ? undefined : bytes.toString("utf8", start + 2, end + ".sock".length);
}

/** @throws CNI_SHIM_UNSUPPORTED */
export function architectureOf(arch: string): Architecture {
  const architecture = architectures.get(arch);
  if (architecture) return architecture;
  throw new FabricError(
    "CNI_SHIM_UNSUPPORTED",
    `build the CNI plugin binary for ${arch}: only ${[...architectures.keys()].join(" and ")} are supported`,
  );
}

/** @throws CNI_SHIM_UNSUPPORTED for another architecture or an invalid socket path */
export function buildShim(options: ShimOptions): Uint8Array {
  const { socketPath, arch = process.arch, protocol = cni, canned = cannedAnswers(socketPath) } = options;
  const architecture = architectureOf(arch);
  const bytes = Buffer.byteLength(socketPath);
  if (!socketPath.startsWith("/") || socketPath.includes("\0") || bytes > socketPathBytesMax) {
    throw new FabricError(
      "CNI_SHIM_UNSUPPORTED",
      `build the CNI plugin binary for socket ${JSON.stringify(socketPath)}: use an absolute path of at most ${socketPathBytesMax} bytes`,
    );
  }
  return assemble(shimProgram(socketPath, protocol, canned), architecture);
}

function cannedAnswers(socketPath: string): CannedAnswers {
  const error = (code: CniErrorNumber, msg: string) =>
    errorAnswer({ cniVersion: newestCniVersion, code, msg });
  const { noAgent, noPermission, noAnswer, tooLarge, brokenInput } = failureTexts(socketPath);
  return {
    version: successAnswer(versionResult(newestCniVersion)),
    status: error(cniErrorNumbers.unavailable, noAgent),
    noAgent: error(cniErrorNumbers.tryAgainLater, noAgent),
    noPermission: error(cniErrorNumbers.failed, noPermission),
    noAnswer: error(cniErrorNumbers.tryAgainLater, noAnswer),
    tooLarge: error(cniErrorNumbers.undecodable, tooLarge),
    brokenInput: error(cniErrorNumbers.inputOutput, brokenInput),
  };
}

/** The binary's messages for a missing reply, shared by all protocols. */
export function failureTexts(
  socketPath: string,
): Readonly<Record<Exclude<keyof CannedAnswers, "version" | "status">, string>> {
  return {
    noAgent: `reach the Heddle agent at ${socketPath}: it is not running; start it with \`heddle up\` or \`heddle agent\``,
    noPermission: `reach the Heddle agent at ${socketPath}: permission denied; run the container runtime as root`,
    noAnswer: `ask the Heddle agent at ${socketPath}: no answer within ${answerTimeoutSeconds} s, or it ended; try again and see its log`,
    tooLarge: `pass the call to the Heddle agent: its words and configuration are larger than ${requestBytesMax} bytes; make them smaller`,
    brokenInput: "read the configuration from standard input: the read failed",
  };
}

/**
 * Builds the plugin binary from shim.c and the settings of an installation. Starting Node for each call would be too slow, and
 * minimal images have no program with which a script could use a Unix socket. A C library would make the binary 766 KiB instead of 3.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { endpointLimits } from "../../endpoint/options.ts";
import { type CniErrorNumber, cniErrorNumbers, errorAnswer, successAnswer } from "../answer.ts";
import { requestBytesMax } from "../request.ts";
import { newestCniVersion, versionResult } from "../version.ts";
import { staticProgram } from "./static-program.ts";

/** Time limit of each single wait for the agent; longer than the agent's own deadline. */
const answerTimeoutSeconds = endpointLimits.deadlineMs / 1000 + 5;
/** The same for a request for versions or the status, which must not hold up a runtime while the agent hangs. */
const statusTimeoutSeconds = endpointLimits.statusDeadlineMs / 1000 + 5;

/** Identifies an installed binary of any version as Heddle's. */
const shimSignature = "heddle CNI plugin binary";

/** The words of a call, and how to recognize a request for versions and one for the status. */
interface Protocol {
  readonly words: "environment" | "arguments";
  /** Words without this prefix are omitted. */
  readonly prefix: string;
  readonly versionCall: string;
  readonly statusCall: string;
}

/** The shim's replies when there is none from the agent, in the order of shim.c. */
const answerNames = [
  "version",
  "status",
  "noAgent",
  "noPermission",
  "noAnswer",
  "tooLarge",
  "brokenInput",
] as const;
type CannedAnswers = Readonly<
  Record<(typeof answerNames)[number], { readonly status: number; readonly stdout: string }>
>;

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

/** @throws CNI_SHIM_UNSUPPORTED for another architecture or an invalid socket path */
export function buildShim(options: ShimOptions): Uint8Array {
  const { socketPath, arch, protocol = cni, canned = cannedAnswers(socketPath) } = options;
  const bytes = Buffer.byteLength(socketPath);
  if (!socketPath.startsWith("/") || socketPath.includes("\0") || bytes > socketPathBytesMax) {
    throw new FabricError(
      "CNI_SHIM_UNSUPPORTED",
      `build the CNI plugin binary for socket ${JSON.stringify(socketPath)}: use an absolute path of at most ${socketPathBytesMax} bytes`,
    );
  }
  const numbers = [answerTimeoutSeconds, statusTimeoutSeconds, Number(protocol.words === "arguments")];
  const answers = answerNames.map((name) => `${canned[name].status}${canned[name].stdout}`);
  const texts = [
    "\x01",
    socketPath,
    protocol.prefix,
    protocol.versionCall,
    protocol.statusCall,
    ...answers,
    shimSignature,
  ];
  const settings = [
    Buffer.from(BigInt64Array.from(numbers, BigInt).buffer),
    Buffer.from(`${texts.join("\0")}\0`),
  ];
  return staticProgram("shim", Buffer.concat(settings), arch);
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

/**
 * The only error class. A message names the operation, the cause and the remedy, in that order: `claim block of
 * network "web": pool 10.1.0.0/30 is full (4 of 4 in use); add a pool or release addresses`. A command prints it behind "cannot"
 * (cli/cannot.ts).
 */
import { describeFault, type Fault, prefixed } from "./fault.ts";
import type { ErrorCode } from "./registry.ts";

export interface FabricErrorOptions {
  /** The remedy, which ends the message. The status advises only a remedy that is given here. */
  readonly fix?: string | undefined;
  readonly cause?: unknown;
  /** Machine-readable details such as names, addresses, errno and limits. JSON-safe values only. */
  readonly details?: Readonly<Record<string, unknown>>;
}

export class FabricError extends Error implements Fault {
  override readonly name = "FabricError";
  readonly code: ErrorCode;
  readonly summary: string;
  readonly fix: string | undefined;
  readonly details: Readonly<Record<string, unknown>>;

  constructor(code: ErrorCode, summary: string, options: FabricErrorOptions = {}) {
    const { fix } = options;
    super(describeFault({ summary, fix }), options.cause === undefined ? {} : { cause: options.cause });
    this.code = code;
    this.summary = summary;
    this.fix = fix;
    this.details = options.details ?? {};
  }

  toJSON(): { code: ErrorCode; message: string; details: Readonly<Record<string, unknown>> } {
    return { code: this.code, message: this.message, details: this.details };
  }
}

/** Returns true for a FabricError; with `code`, only for an error with that code. */
export function isFabricError(error: unknown, code?: ErrorCode): error is FabricError {
  return error instanceof FabricError && (code === undefined || error.code === code);
}

/** Returns the words of anything that was thrown. Only a FabricError has a fix. */
export function faultOf(error: unknown, prefix = ""): Fault {
  return prefixed(prefix, isFabricError(error) ? error : { summary: messageOf(error) });
}

/** Returns the message of an error, or the text of anything else that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

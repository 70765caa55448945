/**
 * The words of a failure, with the fix apart from the rest. Always holds: only Heddle writes a fix. The text of users and of
 * other programs belongs in the summary, and no code searches a sentence for advice.
 */

export interface Fault {
  /** The operation and the cause. */
  readonly summary: string;
  readonly fix?: string | undefined;
}

/** The form for released interfaces, whose readers may know only `message`. That ends with the fix. */
interface Worded {
  readonly message: string;
  readonly fix?: string | undefined;
}

export function describeFault({ summary, fix }: Fault): string {
  return fix === undefined ? summary : `${summary}; ${fix}`;
}

export function prefixed(prefix: string, { summary, fix }: Fault): Fault {
  return { summary: prefix + summary, fix };
}

export function withFix(summary: string, fix: string | undefined): Worded {
  return { message: describeFault({ summary, fix }), ...(fix !== undefined && { fix }) };
}

/** Reverses `withFix`. A message without a fix stays whole. */
export function faultOfMessage({ message, fix }: Worded): Fault {
  const end = `; ${fix}`;
  return { summary: fix && message.endsWith(end) ? message.slice(0, -end.length) : message, fix };
}

/** Recognizes stop signals in the engine's format: a name with or without SIG, or a number (signal(7)). */
import { constants } from "node:os";

const terminate = constants.signals.SIGTERM;
const kill = constants.signals.SIGKILL;

/** Returns SIGTERM for invalid text, like the engine. */
export function signalNumber(text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  const name = `SIG${text.toUpperCase().replace(/^SIG/, "")}`;
  return (constants.signals as Readonly<Record<string, number>>)[name] ?? terminate;
}

/** True for the container's own stop signal, and for signals that no container should survive. */
export function isStopSignal(signal: number | undefined, ofContainer = terminate): boolean {
  return signal === ofContainer || signal === terminate || signal === kill;
}

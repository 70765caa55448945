/**
 * Guards all listeners of a socket or a server at once, also those that are added later. Node calls listeners through `emit`,
 * which also throws for an event `error` that has none.
 *
 * Cost: one closure per socket, and one further call per event.
 */
import { report } from "./guards.ts";

interface Emitter {
  emit(event: never, ...args: never[]): boolean;
}

interface Connection extends Emitter {
  destroy(): unknown;
}

type Emit = (event: string, ...args: readonly unknown[]) => boolean;

/** A listener of these events may release something, which a defect in an earlier listener prevents. */
const finalEvents: readonly string[] = ["close", "exit"];

/**
 * After a defect in a listener, `giveUp` gets the event's first argument. By default, a stream is destroyed, and a
 * datagram is lost.
 */
export function guardEvents<T extends Emitter>(
  action: string,
  emitter: T,
  giveUp: (this: T, first: unknown) => void = destroyItself,
): T {
  const emit = emitter.emit as Emit;
  const guardedEmit: Emit = (event, ...args) => {
    try {
      return emit.call(emitter, event, ...args);
    } catch (error) {
      report({ action, error, isUnfinished: finalEvents.includes(event) });
      giveUp.call(emitter, args[0]);
      return true;
    }
  };
  return Object.assign(emitter, { emit: guardedEmit });
}

/**
 * Guards a server, and each connection, HTTP/2 session or stream that it accepts. A defect closes only the one that it concerns.
 */
export function guardServer<T extends Emitter & Pick<NodeJS.EventEmitter, "prependListener">>(
  action: string,
  server: T,
): T {
  const guard = (accepted: Connection) => {
    if (!Object.hasOwn(accepted, "emit")) guardEvents(action, accepted);
  };
  for (const event of ["connection", "secureConnection", "session", "stream"])
    server.prependListener(event, guard);
  return guardEvents(action, server, destroy);
}

function destroyItself(this: unknown): void {
  destroy(this);
}

function destroy(subject: unknown): void {
  (subject as Partial<Connection> | undefined)?.destroy?.();
}

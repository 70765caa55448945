/**
 * Work that the agents of a crowd share. Each would have a machine of its own for it. On one core, their timers and their
 * decoding of equal updates would take longer than all that the server does, and the bench would measure the crowd.
 */
import { type Clock, Deadlines, systemClock } from "../../../base/clock/index.ts";
import { controlService } from "../../../control/control-service.ts";
import type { ServerMessage } from "../../../control/proto/gen/fabric_pb.ts";

const deadlines = new Deadlines(systemClock);

/** Its timers are late by at most a 64th. */
export const crowdClock: Clock = {
  ...systemClock,
  setTimer(delayMs, due) {
    const deadline = deadlines.of({ due });
    deadline.set(delayMs);
    return deadline;
  },
};

/** Makes all sessions of this process decode a run of equal updates once. */
export function decodeUpdatesOnce(): void {
  const { responseDeserialize: decode } = controlService.session;
  let last: { readonly bytes: Buffer; readonly message: ServerMessage } | undefined;
  const responseDeserialize = (bytes: Buffer) => {
    if (last?.bytes.equals(bytes)) return last.message;
    const message = decode(bytes);
    if (message.kind.case === "view") last = { bytes: Buffer.from(bytes), message };
    return message;
  };
  Object.assign(controlService.session, { responseDeserialize });
}

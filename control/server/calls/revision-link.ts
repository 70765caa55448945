/**
 * Carries the notes by which servers confirm reads (registry/majority/majority.ts), directly on TLS. It uses the port for agents,
 * where ALPN tells it from gRPC. Each note is one frame with a JSON array, and the answers keep the order of the questions.
 *
 * Always holds: a link is open only after the expected process has answered, and it closes when an answer is overdue.
 */
import type { Socket } from "node:net";
import { connect } from "node:tls";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { guardEvents } from "../../../base/defects/index.ts";
import { encodeFrame, FrameReader } from "../../../base/grpc/index.ts";
import type { OpenLink, RevisionNote } from "../../../registry/index.ts";
import { socketAddress } from "../../grpc/address.ts";
import { revisionsProtocol, type ServerTls, serverName } from "../../trust/server-tls.ts";

const noteBytesMax = 256;
/** TCP, TLS and the first note. */
const firstRoundTrips = 3;
/** An idle link sends nothing, so the kernel must keep it known to a NAT, and notice that the other machine is gone. */
const keepAliveMs = 30_000;

export interface LinkOptions {
  readonly clock: Clock;
  readonly tls: ServerTls;
  /** The processes at both ends. */
  readonly own: string;
  readonly other: string;
  /** Returns the time for one answer. */
  readonly silenceMs: () => number;
}

export function serveRevisions(socket: Socket, answer: (note: RevisionNote) => RevisionNote): void {
  readNotes(socket, (note) => send(socket, answer(note)));
}

/** Returns undefined if the process does not answer at this address. */
export async function openRevisionLink(address: string, options: LinkOptions): Promise<OpenLink | undefined> {
  const { clock, tls, own, other, silenceMs } = options;
  const place = socketAddress(address);
  const socket = connect({ ...place, ...tls, servername: serverName, ALPNProtocols: [revisionsProtocol] });
  guardEvents("read the notes of another server", socket);
  const close = () => {
    socket.destroy();
  };
  const waiting: { readonly resolve: (note?: RevisionNote) => void; readonly overdue: Timer }[] = [];
  const settle = (note?: RevisionNote) => {
    const question = waiting.shift();
    question?.overdue.cancel();
    question?.resolve(note);
  };
  const ask = (note: RevisionNote, timeoutMs = silenceMs()) =>
    new Promise<RevisionNote | undefined>((resolve) => {
      if (socket.destroyed) return resolve(undefined);
      waiting.push({ resolve, overdue: clock.setTimer(timeoutMs, close) });
      send(socket, note);
    });
  const closed = new Promise<void>((resolve) =>
    socket.once("close", () => {
      while (waiting.length > 0) settle();
      resolve();
    }),
  );
  readNotes(socket.setNoDelay().on("error", close), (note) => (note[0] === other ? settle(note) : close()));
  return (await ask([own, 0, 0], firstRoundTrips * silenceMs())) && { ask, closed, close };
}

function send(socket: Socket, note: RevisionNote): void {
  socket.write(encodeFrame(Buffer.from(JSON.stringify(note))));
}

function readNotes(socket: Socket, take: (note: RevisionNote) => void): void {
  const frames = new FrameReader(noteBytesMax);
  socket.setKeepAlive(true, keepAliveMs).on("data", (chunk: Buffer) => {
    try {
      for (const frame of frames.read(chunk)) {
        const note = noteIn(frame);
        if (note) take(note);
        else socket.destroy();
        if (socket.destroyed) break;
      }
    } catch {
      socket.destroy();
    }
  });
}

/** Returns undefined if the frame holds no note. @throws if it holds no JSON array */
function noteIn(frame: Buffer): RevisionNote | undefined {
  const [process, term, revision] = JSON.parse(frame.toString()) as unknown[];
  if (typeof process !== "string" || !Number.isSafeInteger(term) || !Number.isSafeInteger(revision))
    return undefined;
  return [process, Number(term), Number(revision)];
}

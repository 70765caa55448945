/**
 * Works around an abort that any HTTP/2 peer can cause in Node 26.0, though not in 26.15. Node refuses a stream with more than
 * 128 headers, keeps those headers, and frees the stream one turn of the event loop later. If the session ends in that turn and
 * the garbage collector frees it first, `~Http2Session` fails its assertion that no header is left.
 * https://github.com/nodejs/node/issues/39951 describes that assertion.
 *
 * No public member refers to the native session after its end. This function therefore holds all members, and calls none.
 */
import type { Http2Session } from "node:http2";

/** Keeps the native part of a session in memory until its streams are freed. Every session that Heddle opens itself needs it. */
export function outliveStreams<T extends Http2Session>(session: T): T {
  return session.once("connect", () => {
    const members = Object.getOwnPropertySymbols(session).map((key) => Reflect.get(session, key));
    session.once("close", () => setImmediate(() => setImmediate(() => members.splice(0))));
  });
}

/** Opens one HTTP/2 connection for one probe, in plain text with prior knowledge or with TLS and ALPN. */

import { type ClientHttp2Session, connect } from "node:http2";
import { joinHostPort } from "../../base/addr/index.ts";
import { outliveStreams } from "../../base/grpc/index.ts";
import { openConnection } from "./connection.ts";
import { type ProbeContext, probeFailed } from "./probe.ts";
import { destroy } from "./probe-scope.ts";
import type { ProbeTarget, ProbeTls } from "./target.ts";

/** In megabytes, the minimum that Node accepts. A probe exchanges a few hundred bytes. */
const sessionMemory = 1;

/** An error or the end of the session fails the run. */
export async function openSession(
  target: ProbeTarget & ProbeTls,
  context: ProbeContext,
): Promise<ClientHttp2Session> {
  const { scope } = context;
  const socket = await openConnection(target, context, ["h2"]);
  // A URL has no place for the zone of an IPv6 address.
  const authority = joinHostPort(target.host.replace(/%.*/, ""), target.port);
  const session = connect(`${target.tls ? "https" : "http"}://${authority}`, {
    maxSessionMemory: sessionMemory,
    settings: { enablePush: false },
    createConnection: () => socket,
  });
  scope.own(outliveStreams(session), destroy).on("error", scope.fail);
  session.once("close", () => scope.fail(probeFailed("connection closed without an answer")));
  await new Promise((resolve) => session.once("connect", resolve));
  return session;
}

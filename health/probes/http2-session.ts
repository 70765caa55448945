/**
 * Opens one HTTP/2 connection for one probe, in plain text with prior knowledge or with TLS and ALPN. The connection is
 * always closed at the end, whatever the result is.
 */

import { type ClientHttp2Session, connect } from "node:http2";
import { isIPv6, type Socket } from "node:net";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { errorText, openConnection } from "./connection.ts";
import type { ProbeContext, ProbeResult } from "./probe.ts";
import type { ProbeTarget, ProbeTls } from "./target.ts";

/** In megabytes, the minimum that Node accepts. A probe exchanges a few hundred bytes. */
const sessionMemory = 1;

/** `work` provides the result of the probe. Its rejection, a connection error or the signal make it critical. */
export async function withSession(
  check: ProbeTarget & ProbeTls,
  name: string,
  context: ProbeContext,
  work: (session: ClientHttp2Session) => Promise<ProbeResult>,
): Promise<ProbeResult> {
  const { signal, timeoutMs } = context;
  try {
    const socket = await openConnection(check, context, ["h2"]);
    return await inSession(check, socket, signal, work);
  } catch (error) {
    const text = signal.aborted ? `no answer within ${formatDuration(timeoutMs)}` : errorText(error as Error);
    return { status: "critical", output: `${name}: ${text}` };
  }
}

function inSession(
  check: ProbeTarget & ProbeTls,
  socket: Socket,
  signal: AbortSignal,
  work: (session: ClientHttp2Session) => Promise<ProbeResult>,
): Promise<ProbeResult> {
  const host = isIPv6(check.host) ? `[${check.host}]` : check.host;
  return new Promise<ProbeResult>((resolve, reject) => {
    const session = connect(`${check.tls ? "https" : "http"}://${host}:${check.port}`, {
      maxSessionMemory: sessionMemory,
      createConnection: () => socket,
    });
    const end = (settle: () => void) => {
      signal.removeEventListener("abort", onAbort);
      session.destroy();
      socket.destroy();
      settle();
    };
    const fail = (error: Error) => end(() => reject(error));
    const onAbort = () => fail(signal.reason as Error);
    session.on("error", fail);
    session.once("close", () =>
      fail(new FabricError("HEALTH_PROBE_FAILED", "connection closed without an answer")),
    );
    session.once("connect", () => {
      work(session).then((result) => end(() => resolve(result)), fail);
    });
    signal.addEventListener("abort", onAbort, { once: true });
    if (signal.aborted) onAbort();
  });
}

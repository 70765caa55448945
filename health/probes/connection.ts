/**
 * Opens the connection of a probe, with TLS if the check requires it. All probes over TCP use it, so they resolve
 * names, verify certificates and end in the same way.
 *
 * A name with several addresses is handled according to RFC 8305. The next address, alternating between the families,
 * is tried `nextAddressMs` after the previous one or as soon as that fails. No attempt is aborted before the check's
 * own timeout. Node's `autoSelectFamily` aborts an attempt after 250 ms, so one lost SYN would make a healthy service
 * critical.
 *
 * The name for SNI and verification is `tlsServerName`, otherwise the host of the connection, and never a `Host`
 * header.
 */

import type { LookupAddress } from "node:dns";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { Timer } from "../../base/clock/index.ts";
import { tlsTrust } from "../../base/files/index.ts";
import { allowsTarget, targetRefused } from "./allowed-targets.ts";
import { lookUpHost } from "./host-lookup.ts";
import { type ProbeContext, probeFailed } from "./probe.ts";
import { destroy } from "./probe-scope.ts";
import type { ProbeTarget, ProbeTls } from "./target.ts";

/** RFC 8305 section 8, "Connection Attempt Delay". */
const nextAddressMs = 250;
/** Node's parsers read a socket without an event, so its byte count is polled. */
const meterEveryMs = 100;

/** The connection belongs to the scope of the run. @throws why no address could be reached */
export async function openConnection(
  target: ProbeTarget & ProbeTls,
  context: ProbeContext,
  protocols?: readonly string[],
): Promise<Socket> {
  const addresses = await addressesOf(target, context);
  const socket = await connectAny(addresses, target.port, context);
  limitAnswer(socket, context);
  return target.tls ? secure(socket, target, context, protocols) : socket;
}

/** Fails the run if the peer sends without end what never completes an answer, such as interim responses or frames. */
function limitAnswer(socket: Socket, { clock, limits: { answerBytesMax }, scope }: ProbeContext): void {
  const meter = () => {
    if (socket.bytesRead > answerBytesMax)
      scope.fail(probeFailed(`the answer exceeds ${answerBytesMax} bytes`));
    else if (!socket.destroyed) timer = clock.setTimer(meterEveryMs, meter);
  };
  let timer = clock.setTimer(meterEveryMs, meter);
  scope.defer(() => timer.cancel());
}

/** Returns the addresses to which the check may connect. @throws why there is none */
export async function addressesOf(
  target: ProbeTarget,
  context: ProbeContext,
): Promise<readonly LookupAddress[]> {
  const { allowed } = context;
  if (!allowed) return resolveHost(target.host, context);
  const found = await resolveHost(target.host, context).catch(() => []);
  const kept = found.filter(({ address }) => allowsTarget(allowed, address, target.port));
  if (kept.length === 0) throw targetRefused(allowed, target.host, target.port);
  return kept;
}

/** Alternates between IPv6 and IPv4, starting with the family that the system prefers. */
async function resolveHost(host: string, context: ProbeContext): Promise<readonly LookupAddress[]> {
  const family = isIP(host);
  if (family !== 0) return [{ address: host, family }];
  const found = await lookUpHost(host, context);
  const preferred = found.filter((each) => each.family === found[0]?.family);
  const others = found.filter((each) => each.family !== found[0]?.family);
  const turns = Math.max(preferred.length, others.length);
  return Array.from({ length: turns }, (_, turn) => [preferred[turn], others[turn]])
    .flat()
    .filter((address) => address !== undefined);
}

function connectAny(
  addresses: readonly LookupAddress[],
  port: number,
  { clock, scope }: ProbeContext,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const waiting = [...addresses];
    const open = new Set<Socket>();
    const errors: Error[] = [];
    let next: Timer | undefined;
    const endAttempts = () => {
      next?.cancel();
      for (const socket of open) socket.destroy();
      open.clear();
    };
    const begin = () => {
      next?.cancel();
      const address = waiting.shift();
      if (!address) return;
      const socket = scope.own(connect({ host: address.address, port }), destroy);
      open.add(socket);
      socket.once("connect", () => {
        open.delete(socket);
        endAttempts();
        resolve(socket);
      });
      socket.on("error", (error) => {
        if (!open.delete(socket)) return;
        errors.push(error);
        begin();
        if (open.size === 0) reject(new AggregateError(errors, ""));
      });
      next = clock.setTimer(nextAddressMs, scope.guard(begin));
    };
    scope.defer(endAttempts);
    begin();
  });
}

/** Starts TLS on a connected socket. */
function secure(
  socket: Socket,
  { host, tlsSkipVerify = false, tlsServerName }: ProbeTarget & ProbeTls,
  { scope }: ProbeContext,
  protocols?: readonly string[],
): Promise<Socket> {
  // SNI must not contain an address (RFC 6066 section 3); the certificate is still verified.
  const servername = tlsServerName ?? (isIP(host) === 0 ? host : undefined);
  return new Promise((resolve, reject) => {
    const secured = connectTls({
      socket,
      host,
      rejectUnauthorized: !tlsSkipVerify,
      ...(!tlsSkipVerify && tlsTrust()),
      ...(servername !== undefined && { servername }),
      ...(protocols && { ALPNProtocols: [...protocols] }),
    });
    scope.own(secured, destroy).on("error", reject);
    secured.once("secureConnect", () => resolve(secured));
  });
}

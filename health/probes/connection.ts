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
import { lookup } from "node:dns/promises";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { Timer } from "../../base/clock/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { tlsTrust } from "../../base/files/index.ts";
import { allowsTarget, targetRefused } from "./allowed-targets.ts";
import type { ProbeContext } from "./probe.ts";
import type { ProbeTarget, ProbeTls } from "./target.ts";

/** RFC 8305 section 8, "Connection Attempt Delay". */
const nextAddressMs = 250;

/** The caller must destroy the connection. @throws the signal's reason, or why no address could be reached */
export async function openConnection(
  target: ProbeTarget & ProbeTls,
  context: Pick<ProbeContext, "clock" | "signal" | "allowed">,
  protocols?: readonly string[],
): Promise<Socket> {
  const addresses = await addressesOf(target, context);
  const socket = await connectAny(addresses, target.port, context);
  return target.tls ? secure(socket, target, context.signal, protocols) : socket;
}

/** Returns the addresses to which the check may connect. @throws the signal's reason, or why there is none */
export async function addressesOf(
  target: ProbeTarget,
  { signal, allowed }: Pick<ProbeContext, "signal" | "allowed">,
): Promise<readonly LookupAddress[]> {
  if (!allowed) return resolveHost(target.host, signal);
  const found = await resolveHost(target.host, signal).catch(() => []);
  signal.throwIfAborted();
  const kept = found.filter(({ address }) => allowsTarget(allowed, address, target.port));
  if (kept.length === 0) throw targetRefused(allowed, target.host, target.port);
  return kept;
}

/**
 * Alternates between IPv6 and IPv4, starting with the family that the system prefers. A lookup by the system cannot be
 * cancelled.
 */
async function resolveHost(host: string, signal: AbortSignal): Promise<readonly LookupAddress[]> {
  signal.throwIfAborted();
  const family = isIP(host);
  if (family !== 0) return [{ address: host, family }];
  const aborted = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
  });
  const found = await Promise.race([lookup(host, { all: true, order: "verbatim" }), aborted]);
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
  { clock, signal }: Pick<ProbeContext, "clock" | "signal">,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const open = new Set<Socket>();
    const errors: Error[] = [];
    let started = 0;
    let next: Timer | undefined;
    const end = (winner?: Socket) => {
      next?.cancel();
      signal.removeEventListener("abort", onAbort);
      started = addresses.length;
      for (const socket of open) if (socket !== winner) socket.destroy();
    };
    const onAbort = () => {
      end();
      reject(signal.reason as Error);
    };
    const begin = () => {
      next?.cancel();
      const address = addresses[started];
      if (!address) return;
      started += 1;
      const socket = connect({ host: address.address, port });
      open.add(socket);
      socket.once("connect", () => {
        end(socket);
        resolve(socket);
      });
      socket.on("error", (error) => {
        if (!open.delete(socket)) return;
        errors.push(error);
        begin();
        if (open.size > 0) return;
        end();
        reject(errors.length === 1 ? error : new AggregateError(errors, ""));
      });
      next = clock.setTimer(nextAddressMs, begin);
    };
    signal.addEventListener("abort", onAbort, { once: true });
    if (signal.aborted) onAbort();
    else begin();
  });
}

/** Starts TLS on a connected socket. Destroys the socket if that fails. */
export function secure(
  socket: Socket,
  { host, tlsSkipVerify = false, tlsServerName }: ProbeTarget & ProbeTls,
  signal: AbortSignal,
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
    const end = (settle: () => void) => {
      signal.removeEventListener("abort", onAbort);
      settle();
    };
    const fail = (error: Error) => {
      secured.destroy();
      socket.destroy();
      end(() => reject(error));
    };
    const onAbort = () => fail(signal.reason as Error);
    secured.once("secureConnect", () => end(() => resolve(secured)));
    secured.on("error", fail);
    signal.addEventListener("abort", onAbort, { once: true });
    if (signal.aborted) onAbort();
  });
}

/** A name with several unreachable addresses causes an AggregateError without its own message. */
export function errorText(error: Error): string {
  if (error instanceof AggregateError && error.message === "") {
    return error.errors.map((each) => messageOf(each)).join("; ");
  }
  return error.message;
}

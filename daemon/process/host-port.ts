/** Parses the `HOST:PORT` of an option: `127.0.0.1:8500`, `[::1]:8500`, `:8500` (all addresses). */
import { type Ip, isLoopback, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";

export interface HostPort {
  readonly ip: Ip;
  readonly port: number;
}

/** @throws DAEMON_OPTION_INVALID with the option's name */
export function parseHostPort(option: string, text: string): HostPort {
  const match = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (!match || port > 65_535)
    throw invalid(option, text, "expected HOST:PORT, for example 127.0.0.1:8500 or [::1]:8500");
  const host = match[1] ?? match[2] ?? "";
  try {
    return { ip: parseIp(host === "" ? "0.0.0.0" : host === "localhost" ? "127.0.0.1" : host), port };
  } catch (cause) {
    throw invalid(option, text, "the host must be an IP address", cause);
  }
}

export function printHostPort({ ip, port }: HostPort): string {
  return ip.includes(":") ? `[${ip}]:${port}` : `${ip}:${port}`;
}

/** Refuses plain text beyond loopback unless the operator allows it. @throws DAEMON_INSECURE */
export function requireLoopback(option: string, address: HostPort, insecure: boolean): void {
  if (insecure || isLoopback(address.ip)) return;
  throw new FabricError(
    "DAEMON_INSECURE",
    `listen on ${option} ${printHostPort(address)}: the connection is plain text and gives full access; use a loopback address, and --https or an agent's --plain-http for other hosts, or --insecure on a trusted network`,
  );
}

function invalid(option: string, text: string, why: string, cause?: unknown): FabricError {
  return new FabricError("DAEMON_OPTION_INVALID", `read ${option} ${JSON.stringify(text)}: ${why}`, {
    cause,
  });
}

export function isWildcard({ ip }: HostPort): boolean {
  return ip === "0.0.0.0" || ip === "::";
}

/** Returns true if a listener on `outer` also gets the connections to `inner`. */
export function covers(outer: HostPort, inner: HostPort): boolean {
  const isWider = outer.ip === "::" || (outer.ip === "0.0.0.0" && !inner.ip.includes(":"));
  return outer.port === inner.port && (isWider || outer.ip === inner.ip);
}

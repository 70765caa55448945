/**
 * The argument of `heddle join`: a join token and addresses of servers, as `TOKEN@HOST:PORT,HOST:PORT`. The word has no character
 * that a shell interprets, so an IPv6 address stands without brackets, and the port is always there.
 */
import { isIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { trustLimits } from "../../control/index.ts";
import { serverAddress } from "../options.ts";

export type Addresses = readonly [string, ...string[]];

export interface JoinWord {
  readonly token: string;
  /** In the form of `--server`. A server may have several of them. */
  readonly servers: Addresses;
  /** The text was a whole printed command with `--docker-dns`. */
  readonly dockerDns?: true;
}

/** `servers` are in the form of `--server`. */
export function printJoinWord(token: string, servers: Addresses): string {
  return `${token}@${servers.join(",").replace(/[[\]]/g, "")}`;
}

/** Also accepts the whole printed command. @throws CLI_USAGE; the message does not contain the text, which is a secret */
export function parseJoinWord(text: string): JoinWord {
  const [, token, list, option] =
    /^(?:heddle join )?([^@\s]+)@([^@\s]+)( +--docker-dns)?$/.exec(text.trim()) ?? [];
  const given = [...new Set(list?.split(",").map(addressIn))];
  const [first, ...others] = given.filter((each) => each !== undefined);
  if (token && first && !given.includes(undefined) && given.length <= trustLimits.lineAddressesMax)
    return { token, servers: [first, ...others], ...(option && { dockerDns: true }) };
  throw new FabricError(
    "CLI_USAGE",
    "read the token: expected TOKEN@HOST:PORT, with commas before further addresses; copy the whole line that `heddle init` or `heddle token create` prints",
  );
}

function addressIn(text: string): string | undefined {
  const [, host, port] = /^(.+):(\d+)$/.exec(text) ?? [];
  if (host === undefined || host.startsWith("unix:")) return undefined;
  try {
    return serverAddress(`${host.includes(":") && isIp(host) ? `[${host}]` : host}:${port}`);
  } catch {
    // The caller's error names the right option.
    return undefined;
  }
}

/**
 * `--server` and `--join-token` of `heddle server` and `heddle up`. In a configuration file that a server shares with an
 * agent, these keys belong to the agent. A server therefore takes them from there only if the token admits a server.
 */
import { FabricError } from "../base/errors/index.ts";
import { oneValue, readValue } from "../base/files/index.ts";
import { isServerToken, parseServerToken } from "../control/index.ts";
import { runsEtcd, type ServerOptions } from "../daemon/index.ts";
import { serverAddress } from "./options.ts";

export interface JoinFlags {
  readonly dataDir: string;
  readonly server?: readonly string[];
  readonly joinToken?: string;
}

/**
 * @param isAsked whether one of the flags is on the command line; the server then never founds a fabric
 * @throws CLI_USAGE, CONTROL_TOKEN_INVALID, FILES_READ_FAILED
 */
export function serverJoinOption(flags: JoinFlags, isAsked: boolean): Pick<ServerOptions, "join"> {
  const { server: servers = [], joinToken, dataDir } = flags;
  const token = joinToken === undefined ? undefined : tokenIn(joinToken);
  if (typeof token === "string" && (isAsked || isServerToken(token))) {
    parseServerToken(token);
    if (servers.length > 0) return { join: { servers: servers.map(serverAddress), token } };
    throw new FabricError("CLI_USAGE", "read --join-token: no server is set; add --server HOST:PORT");
  }
  if (!isAsked || runsEtcd(dataDir)) return {};
  throw (
    token ??
    new FabricError(
      "CLI_USAGE",
      "read --server: a further server needs a token; add --join-token with one from `heddle token create --role server`",
    )
  );
}

/** The flags matter only at the start, so a reload must not ask for a restart when they change. */
export function withoutJoin<Flags extends JoinFlags>({ server: _, joinToken: __, ...rest }: Flags) {
  return rest;
}

function tokenIn(text: string): unknown {
  try {
    return text.startsWith("@") ? readValue("--join-token", text.slice(1)) : oneValue("--join-token", text);
  } catch (error) {
    return error;
  }
}

/**
 * The format in which the plugin binary sends a call: each CNI_ variable terminated by NUL, one more NUL, then
 * the configuration from standard input.
 */
import { FabricError } from "../../base/errors/index.ts";

export interface CniRequest {
  readonly variables: ReadonlyMap<string, string>;
  readonly stdin: Uint8Array;
}

/** Maximum size of one call's environment and configuration, and of its reply. */
export const requestBytesMax = 1 << 20;
/** Maximum number of variables per call; the specification has six. */
const variablesMax = 64;

/** @throws CNI_UNDECODABLE */
export function parseRequest(bytes: Uint8Array): CniRequest {
  const variables = new Map<string, string>();
  for (let at = 0; ;) {
    const end = bytes.indexOf(0, at);
    if (end < 0)
      throw undecodable("the list of variables is incomplete; install the plugin binary of this version");
    if (end === at) return { variables, stdin: bytes.subarray(end + 1) };
    if (variables.size === variablesMax)
      throw undecodable(`there are more than ${variablesMax} CNI_ variables`);
    const [name = "", ...rest] = Buffer.from(bytes.subarray(at, end)).toString().split("=");
    variables.set(name, rest.join("="));
    at = end + 1;
  }
}

function undecodable(why: string): FabricError {
  return new FabricError("CNI_UNDECODABLE", `read the call of the CNI plugin binary: ${why}`);
}

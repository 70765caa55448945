/** The fuzzed fabric as a fuzzer on `h1` sees it. The ports are those of test/lab/fabric.ts. */
import type { FuzzOptions } from "./cases.ts";

export interface DriverOptions extends FuzzOptions {
  readonly serverAddress: string;
  readonly serverPid: number;
  readonly agentPid: number;
  /** The data directory of the node `n1`, with its certificate. */
  readonly nodeDirectory: string;
  /** For temporary files. */
  readonly directory: string;
}

export const agentHttpPort = 8500;
export const serverHttpPort = 8510;
export const grpcPort = 8502;
export const dnsPort = 8600;
/** The agent's upstream resolver, which is a mock of the DNS fuzzer. */
export const upstreamPort = 5300;

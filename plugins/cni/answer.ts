/**
 * The result of a plugin call as the output of a process: exit status and standard output. An error is the JSON
 * object of the CNI specification, section "Error", printed on standard output with status 1.
 */

/** Error numbers of the specification; numbers from 100 on are Heddle's own (docs/reference/errors.md). */
export const cniErrorNumbers = {
  incompatibleVersion: 1,
  unsupportedField: 2,
  unknownContainer: 3,
  invalidEnvironment: 4,
  inputOutput: 5,
  undecodable: 6,
  invalidConfiguration: 7,
  invalidNetns: 8,
  tryAgainLater: 11,
  unavailable: 50,
  limitedConnectivity: 51,
  failed: 100,
  poolExhausted: 101,
  addressTaken: 102,
  endpointExists: 103,
  endpointDrifted: 104,
  portTaken: 105,
} as const;

export type CniErrorNumber = (typeof cniErrorNumbers)[keyof typeof cniErrorNumbers];

export interface CniAnswer {
  readonly status: 0 | 1;
  readonly stdout: string;
}

export interface CniErrorBody {
  readonly cniVersion: string;
  readonly code: CniErrorNumber;
  readonly msg: string;
  readonly details?: string;
}

export function errorAnswer(body: CniErrorBody): CniAnswer {
  return { status: 1, stdout: `${JSON.stringify(body)}\n` };
}

/** Success; prints nothing when there is no result, for example for DEL, CHECK, GC and STATUS. */
export function successAnswer(result?: unknown): CniAnswer {
  return { status: 0, stdout: result === undefined ? "" : `${JSON.stringify(result)}\n` };
}

/** Maps errors of the fabric to the error numbers of the CNI protocol. */
import { type ErrorCode, FabricError, messageOf } from "../../base/errors/index.ts";
import { type CniAnswer, type CniErrorNumber, cniErrorNumbers, errorAnswer } from "./answer.ts";
import type { CniVersion } from "./version.ts";

/** Codes without an entry have number 100, a general failure. */
const numbers: Partial<Record<ErrorCode, CniErrorNumber>> = {
  CNI_VERSION_UNSUPPORTED: cniErrorNumbers.incompatibleVersion,
  CNI_FIELD_UNSUPPORTED: cniErrorNumbers.unsupportedField,
  CNI_ENVIRONMENT_INVALID: cniErrorNumbers.invalidEnvironment,
  CNI_UNDECODABLE: cniErrorNumbers.undecodable,
  CNI_CONFIG_INVALID: cniErrorNumbers.invalidConfiguration,
  CNI_RESULT_MISMATCH: cniErrorNumbers.endpointDrifted,
  ENDPOINT_BUSY: cniErrorNumbers.tryAgainLater,
  ENDPOINT_DEADLINE: cniErrorNumbers.tryAgainLater,
  ENDPOINT_EXISTS: cniErrorNumbers.endpointExists,
  ENDPOINT_HOST_NETWORK: cniErrorNumbers.invalidNetns,
  ENDPOINT_LEASE_LOST: cniErrorNumbers.endpointDrifted,
  ENDPOINT_NOT_FOUND: cniErrorNumbers.unknownContainer,
  ENDPOINT_PORT_TAKEN: cniErrorNumbers.portTaken,
  ENDPOINT_TENANT_CONFLICT: cniErrorNumbers.invalidConfiguration,
  IPAM_ADDRESS_IN_USE: cniErrorNumbers.addressTaken,
  IPAM_ADDRESS_OUTSIDE: cniErrorNumbers.addressTaken,
  IPAM_ADDRESS_RESERVED: cniErrorNumbers.addressTaken,
  IPAM_CONTENDED: cniErrorNumbers.tryAgainLater,
  IPAM_FENCED: cniErrorNumbers.tryAgainLater,
  IPAM_NETWORK_NOT_FOUND: cniErrorNumbers.invalidConfiguration,
  IPAM_OWNER_HAS_ADDRESS: cniErrorNumbers.endpointExists,
  IPAM_POOL_EXHAUSTED: cniErrorNumbers.poolExhausted,
  IPAM_REQUEST_INVALID: cniErrorNumbers.invalidConfiguration,
  IPAM_STALE_EPOCH: cniErrorNumbers.tryAgainLater,
  IPAM_UNAVAILABLE: cniErrorNumbers.tryAgainLater,
  KERNEL_NO_ANSWER: cniErrorNumbers.tryAgainLater,
  KERNEL_NO_NETNS: cniErrorNumbers.unknownContainer,
  OVERLAY_ENDPOINT_DRIFT: cniErrorNumbers.endpointDrifted,
  OVERLAY_QUEUE_FULL: cniErrorNumbers.tryAgainLater,
};

/** Returns true if the same call can succeed later without any change by the user. */
export function isTemporary(code: ErrorCode): boolean {
  return numbers[code] === cniErrorNumbers.tryAgainLater;
}

/** STATUS has only one error for "no container can be added now". */
export function unavailableAnswer(version: CniVersion, error: unknown): CniAnswer {
  return answerOf(version, error, cniErrorNumbers.unavailable);
}

export function failureAnswer(version: CniVersion, error: unknown): CniAnswer {
  const number = error instanceof FabricError ? numbers[error.code] : undefined;
  return answerOf(version, error, number ?? cniErrorNumbers.failed);
}

function answerOf(cniVersion: CniVersion, error: unknown, code: CniErrorNumber): CniAnswer {
  const known = error instanceof FabricError;
  const msg = messageOf(error);
  const details = known ? JSON.stringify({ code: error.code, ...error.details }) : "";
  return errorAnswer({ cniVersion, code, msg, ...(details ? { details } : {}) });
}

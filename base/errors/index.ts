/** Errors that tell the user what to do. There is one class and one registry of codes. */
export { FabricError, faultOf, isFabricError, messageOf } from "./fabric-error.ts";
export { describeFault, type Fault, faultOfMessage, prefixed, withFix } from "./fault.ts";
export { type ErrorCode, errorCodes, isErrorCode } from "./registry.ts";

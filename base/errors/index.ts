/** Errors that tell the user what to do. There is one class and one registry of codes. */
export { FabricError, faultOf, isFabricError, messageOf } from "./fabric-error.ts";
export { describeFault, type Fault, faultOfMessage, prefixed, withFix } from "./fault.ts";
export {
  declareErrors,
  type ErrorCode,
  type ErrorDeclarations,
  errorCodes,
  type FeatureErrors,
  isErrorCode,
  statusesOf,
} from "./registry.ts";

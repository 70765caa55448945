/** Errors that tell the user what to do. There is one class and one registry of codes. */
export { FabricError, isFabricError, messageOf } from "./fabric-error.ts";
export { type ErrorCode, errorCodes, isErrorCode } from "./registry.ts";

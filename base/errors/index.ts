/**
 * Errors that tell the user what to do. There is one class and one registry of codes. docs/reference/errors.md explains each
 * code, and a rule test compares the two in both directions.
 */
export { FabricError, isFabricError, messageOf } from "./fabric-error.ts";
export { type ErrorCode, errorCodes } from "./registry.ts";

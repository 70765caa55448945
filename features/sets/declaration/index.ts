/** The schema of declarations, as commands need it. It is loaded on demand, because creating a schema takes time. */
export { declaredNetwork } from "./network-pools.ts";
export { declarationJsonSchema, declarationTypes } from "./published-schema.ts";
export { declarationShape, namedFiles } from "./schema.ts";
export { keyAdvice, kibibytes, splitAdvice } from "./set-size.ts";

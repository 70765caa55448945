import { defineNodeFact } from "./node-facts.ts";

/** The digest of the peer groups whose members a node has registered. */
export const evaluatedGroups = defineNodeFact<string>("evaluatedGroups", {
  encode: (groups) => [{ meta: { groups } }],
  decode: ([record]) => record?.meta["groups"],
});

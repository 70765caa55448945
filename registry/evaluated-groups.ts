/** The digest of the peer groups whose members a node has registered. */
import { defineNodeFact } from "./node-facts.ts";

export const evaluatedGroups = defineNodeFact<string>("evaluatedGroups", {
  encode: (groups) => [{ meta: { groups } }],
  decode: ([record]) => record?.meta["groups"],
});
